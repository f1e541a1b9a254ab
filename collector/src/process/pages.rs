//! `/metrics`, `/live` and `/ready`, on a port of their own. They name no device.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use common::version::{ProgramReport, to_metrics};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use net::listener::Listener;
use net::page_server::{PageListener, with_help, with_upkeep};
use tokio::net::TcpListener;

use crate::limits::{OPS_CONNECTION_AGE_MAX, OPS_CONNECTIONS_MAX};
use crate::state::Collector;

/// Serves the pages, if there is a listener for them. The recorder needs its upkeep in any case.
pub(super) async fn serve(
    listener: Option<TcpListener>,
    collector: Arc<Collector>,
    recorder: PrometheusHandle,
) -> Infallible {
    let server = serve_pages(listener, collector, recorder.clone());
    with_upkeep(server, || recorder.run_upkeep()).await
}

async fn serve_pages(
    listener: Option<TcpListener>,
    collector: Arc<Collector>,
    recorder: PrometheusHandle,
) -> Infallible {
    if let Some(listener) = listener {
        let listener = Listener::new("ops", listener);
        let listener = PageListener::new(listener, OPS_CONNECTIONS_MAX)
            .with_connection_age_max(OPS_CONNECTION_AGE_MAX);
        let measured = Arc::clone(&collector);
        let pages = Router::new()
            .route("/live", get(|| async { "live\n" }))
            .route("/ready", get(move || async move { ready(&collector) }))
            .route("/metrics", get(move || metrics(measured, recorder)));
        if let Err(error) = axum::serve(listener, pages).await {
            tracing::error!(%error, "metrics and health pages ended");
        }
    }
    std::future::pending().await
}

/// The process has one recorder, however many collectors a test starts in it.
pub(super) fn recorder() -> PrometheusHandle {
    static HANDLE: OnceLock<PrometheusHandle> = OnceLock::new();
    let install = || {
        let recorder = PrometheusBuilder::new().build_recorder();
        let handle = recorder.handle();
        if metrics::set_global_recorder(recorder).is_err() {
            tracing::warn!("another recorder is installed; /metrics stays empty");
        }
        // Alerts on an increase need a first value.
        metrics::counter!("ward_collector_early_deletions_total").increment(0);
        metrics::counter!("ward_collector_write_failures_total").increment(0);
        metrics::counter!("ward_collector_alarms_total", "severity" => "high").increment(0);
        handle
    };
    HANDLE.get_or_init(install).clone()
}

fn ready(collector: &Collector) -> (StatusCode, String) {
    match collector.faults().as_slice() {
        [] => (StatusCode::OK, "ready\n".to_owned()),
        faults => (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not ready\n{}\n", faults.join("\n")),
        ),
    }
}

async fn metrics(
    collector: Arc<Collector>,
    recorder: PrometheusHandle,
) -> Result<String, StatusCode> {
    let rendered = collector.blocking(move |collector| {
        collector.update_gauges();
        for (key_exchange, total) in net::tls::Handshakes::since_start().labelled() {
            metrics::counter!("ward_tls_handshakes_total", "key_exchange" => key_exchange)
                .absolute(total);
        }
        metrics::gauge!("ward_collector_ready").set(u8::from(collector.faults().is_empty()));

        let program = to_metrics(&[("collector", ProgramReport::own())]);
        let page = program + &recorder.render() + &collector.case_metrics();
        Ok(with_help(&page, include_str!("metrics.txt")))
    });
    rendered
        .await
        .map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}
