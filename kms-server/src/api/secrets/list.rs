//! ListSecrets: names, owners, versions and settings, without values.

use ward_proto::v1::{
    HiddenSecretVersion, ListSecretsRequest, ListSecretsResponse, Secret, SecretVersion,
};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::page::Page;
use crate::api::request::RequestContext;
use crate::limits::PAGE_SCAN_MAX;
use crate::policy::{Action, Resource};
use crate::state::{self, Index};

pub(crate) async fn list(
    call: &RequestContext,
    request: ListSecretsRequest,
) -> Result<ListSecretsResponse, ApiError> {
    let record = call.record(Action::ListSecrets.name(), "cluster");
    let facts = call.caller.listing_attributes(&request.prefix);
    let permitted = call.audited(record, |_barrier, record| {
        call.authorize_recorded(record, Action::ListSecrets, Resource::Cluster, facts)
    });
    permitted.await.map(drop)?;
    let applied = convert::applied(call.node.replica.applied_index());

    let selected = |index: &Index, name: &str| {
        let is_listed = index.secret_record(name)?.exists()
            || (request.include_empty && index.secret_details(name).has_content());
        secret_message(index, name).filter(|_| is_listed)
    };
    if request.exact {
        let found = call.node.replica.read(|index| {
            selected(index, &request.prefix).map(|secret| with_hidden_versions(index, secret))
        });
        return Ok(ListSecretsResponse {
            secrets: Vec::from_iter(found),
            next_page_token: String::new(),
            applied,
        });
    }

    let page = Page::new(0, request.page_token);
    let scanned = call.node.replica.read(|index| {
        let records = index.secret_records(&request.prefix, page.after());
        let names = records.map(|(name, _)| (name, name));
        page.scan(names, PAGE_SCAN_MAX, |name| selected(index, name))
    });
    let (secrets, next_page_token) = page.finish_scan(scanned, |secret| &secret.name);
    Ok(ListSecretsResponse {
        secrets,
        next_page_token,
        applied,
    })
}

/// Describes a secret, also a deleted one, without its hidden versions: those may be thousands.
pub(super) fn secret_message(index: &Index, name: &str) -> Option<Secret> {
    let secret = index.secret_record(name)?;
    let details = index.secret_details(name);

    Some(Secret {
        name: name.to_owned(),
        owner: secret.owner.clone(),
        versions: secret.versions.iter().map(version_message).collect(),
        version_in_use: secret.readable_version_in_use(),
        rules: secret.rules.as_ref().map(Into::into),
        current_version: secret.current_version(),
        hidden_versions: Vec::new(),
        hidden_count: details.hidden_count,
        removed: details.is_removed,
        max_versions: details.max_versions,
        cas_required: details.cas_required,
        custom_metadata: convert::custom_metadata(details),
        configured_ms: details.configured_ms,
    })
}

fn with_hidden_versions(index: &Index, mut secret: Secret) -> Secret {
    let hidden = index
        .hidden_versions(&secret.name)
        .map(|hidden| HiddenSecretVersion {
            version: Some(version_message(&hidden.stored)),
            hidden_ms: hidden.hidden_ms,
            cause: hidden.cause.as_str().to_owned(),
        });
    secret.hidden_versions = hidden.collect();
    secret
}

fn version_message(stored: &state::SecretVersion) -> SecretVersion {
    SecretVersion {
        version: stored.version,
        written_ms: stored.written_ms,
        author: stored.author.clone(),
        generated: stored.generated,
    }
}
