//! Metrics and health, on a port of their own and on the control runtime: `/metrics`, `/live`,
//! `/ready`. Started by `run`.

use std::io;
use std::net::SocketAddr;
use std::sync::OnceLock;

use axum::Router;
use axum::http::{StatusCode, Uri};
use axum::routing::get;
use common::version::{ProgramReport, to_metrics};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use net::page_server::{PageListener, with_help, with_released_names, with_upkeep};
use sys::task::AbortOnDrop;
use tokio::net::TcpStream;

use crate::limits::OPS_CONNECTIONS_MAX;
use crate::process::health::{Health, Level};
use crate::socket::BoundListener;
use crate::socket::listener::Listener;

/// `/ready`: the state, and a line for each thing that is wrong. It names no device.
pub(crate) fn ready(health: &Health, uri: &Uri) -> (StatusCode, String) {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    let name = parameters.find_map(|parameter| parameter.strip_prefix("level="));
    let level = name.and_then(Level::named);
    if name.is_some() && level.is_none() {
        let advice = "write level=accepting, level=serving or level=complete\n";
        return (StatusCode::BAD_REQUEST, advice.to_owned());
    }

    let now = health.check();
    let status = if health.passes_check(&now, level) {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let faults = now.faults.iter();
    let faults = faults.map(|fault| fault.line(now.devices) + "\n");
    let lines = faults.chain(now.time_left.iter().map(|left| left.line() + "\n"));
    (
        status,
        format!("{}\n{}", now.state, lines.collect::<String>()),
    )
}

/// Serves in the background, until the task is dropped.
pub(crate) fn serve(listener: BoundListener, health: Health) -> io::Result<AbortOnDrop<()>> {
    let listener = PageListener::new(Listener::new(listener)?, OPS_CONNECTIONS_MAX);
    let recorder = recorder();
    let upkeep = {
        let recorder = recorder.clone();
        move || recorder.run_upkeep()
    };
    let live = {
        let health = health.clone();
        move || async move {
            health.record_request();
            "live\n"
        }
    };
    let metrics = {
        let health = health.clone();
        move || async move { page(&recorder, &health) }
    };

    let app = Router::new()
        .route("/live", get(live))
        .route(
            "/ready",
            get(move |uri: Uri| async move { ready(&health, &uri) }),
        )
        .route("/metrics", get(metrics));
    Ok(AbortOnDrop(sys::task::spawn("ops", async move {
        let server = axum::serve(listener, app).into_future();
        if let Err(error) = with_upkeep(server, upkeep).await {
            tracing::error!(%error, "metrics and health pages ended");
        }
    })))
}

fn page(recorder: &PrometheusHandle, health: &Health) -> String {
    for (key_exchange, total) in net::tls::Handshakes::since_start().labelled() {
        metrics::counter!("ward_tls_handshakes_total", "key_exchange" => key_exchange)
            .absolute(total);
    }

    metrics::gauge!("ward_archive_recent_gap").set(u8::from(super::recent_gap::is_recent()));

    let mut processes = vec![("gateway", ProgramReport::own())];
    processes.extend(health.rules_program().map(|program| ("rules", program)));

    let page = to_metrics(&processes) + &recorder.render();
    with_released_names(with_help(&page, include_str!("metrics.txt")))
}

/// The process has one recorder, however many gateways a test starts in it.
fn recorder() -> PrometheusHandle {
    static HANDLE: OnceLock<PrometheusHandle> = OnceLock::new();
    let install = || {
        let recorder = PrometheusBuilder::new().build_recorder();
        let handle = recorder.handle();
        if metrics::set_global_recorder(recorder).is_err() {
            tracing::warn!("another recorder is installed; /metrics stays empty");
        }
        handle
    };
    HANDLE.get_or_init(install).clone()
}

impl axum::serve::Listener for Listener {
    type Io = TcpStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        let accepted = self.next().await;
        (accepted.tcp, accepted.source)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }
}
