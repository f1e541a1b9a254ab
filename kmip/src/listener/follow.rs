//! Reports to the leader that this listener runs, and gets the certificate from it.

use std::convert::Infallible;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use kms_client::kmip::{FollowKmipRequest, call};
use net::tls::PinnedCertificate;
use ring::digest::{SHA256, digest};
use tokio::time::sleep;

use super::shared::Shared;
use super::tls;
use crate::limits::REPORT_INTERVAL;

/// The certificate that is in use.
#[derive(Default)]
struct Shown {
    chain_sha256: Vec<u8>,
    host_names: Vec<String>,
}

pub(super) async fn follow(
    shared: &Shared,
    address: &str,
    mut on_state: impl FnMut(&str),
) -> Infallible {
    let mut shown = Shown::default();
    let mut former = None;

    loop {
        let reported = report(shared, address, &shown.chain_sha256).await;
        let state = match reported {
            // The next report follows at once, so that the cluster knows that this one serves.
            Ok(Some(changed)) => {
                shown = changed;
                continue;
            }
            // The playbook reads this field.
            Ok(None) => Ok(format!("serving={}", shown.host_names.join(","))),
            Err(error) => Err(error),
        };

        let kind = Some(state.as_ref().cloned().map_err(Error::reason));
        if kind != former {
            former = kind;
            on_state(&logged(state));
        }
        sleep(REPORT_INTERVAL).await;
    }
}

fn logged(state: Result<String, Error>) -> String {
    match state {
        Ok(field) => {
            tracing::info!("the cluster answers; {field}");
            field
        }
        Err(error) => {
            tracing::warn!(reason = %error.reason(), "cannot serve: {error}");
            format!("cannot serve: {error}")
        }
    }
}

/// Returns a new certificate, which is then in use.
async fn report(
    shared: &Shared,
    address: &str,
    chain_sha256: &[u8],
) -> Result<Option<Shown>, Error> {
    let request = FollowKmipRequest {
        chain_sha256: chain_sha256.to_vec().into(),
        address: address.to_owned(),
        refusals: shared.refusals.drain(),
    };
    let response = call(&shared.cluster, request).await?;

    if response.chain.is_empty() && chain_sha256.is_empty() {
        let message = "the cluster has no certificate for KMIP; run `ward kmip certificate issue`";
        return Err(Error::new(Reason::NotInitialised, message));
    }
    let Some(own) = response.chain.first() else {
        return Ok(None);
    };

    let chain = Vec::from_iter(response.chain.iter().map(|it| it.to_vec()));
    let own = PinnedCertificate::read(&own[..].into());
    let shown = Shown {
        chain_sha256: digest(&SHA256, &chain.concat()).as_ref().to_vec(),
        host_names: own.map(|it| it.host_names).unwrap_or_default(),
    };
    let config = tls::server_config(chain, &response.private_key).map_err(|error| {
        Error::new(Reason::Internal, "the certificate cannot be used").with_source(error)
    })?;

    shared.tls.send_replace(Some(Arc::new(config)));
    Ok(Some(shown))
}
