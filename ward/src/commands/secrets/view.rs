//! How secrets are shown, without their values.

use std::time::Duration;

use common::time::rfc3339_or_unknown;
use kms_client::model::{PasswordRules, Secret, SecretWritten};
use serde::Serialize;

use crate::duration::approximate;
use crate::listing::count_line;
use crate::output::Output;
use crate::text::Table;
use crate::time::local;

#[derive(Serialize)]
pub(super) struct SecretView {
    name: String,
    pub(super) owner: String,
    /// The newest one.
    version: u32,
    version_in_use: Option<u32>,
    /// Of the newest version.
    age_seconds: u64,
    rules: Option<PasswordRules>,
    versions: Vec<VersionView>,
}

#[derive(Serialize)]
struct VersionView {
    version: u32,
    written: String,
    #[serde(skip)]
    written_ms: u64,
    author: String,
    generated: bool,
}

/// The secrets that filters have left, and the number of all.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct ListView {
    pub(super) secrets: Vec<SecretView>,
    #[serde(skip)]
    pub(super) total: usize,
}

/// A secret with a new version.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct WrittenView(SecretView);

#[derive(Serialize)]
pub(super) struct DeletedView {
    pub(super) name: String,
    pub(super) version: Option<u32>,
}

impl SecretView {
    pub(super) fn of(secret: Secret) -> Self {
        let newest = secret.versions.last();
        let (version, written_ms) = newest.map_or((0, 0), |it| (it.version, it.written_ms));
        let versions = secret.versions.into_iter().map(|stored| VersionView {
            version: stored.version,
            written: rfc3339_or_unknown(stored.written_ms),
            written_ms: stored.written_ms,
            author: stored.author,
            generated: stored.generated,
        });
        Self {
            name: secret.name,
            owner: secret.owner,
            version,
            version_in_use: secret.version_in_use,
            age_seconds: sys::clock::wall_ms().saturating_sub(written_ms) / 1_000,
            rules: secret.rules,
            versions: versions.collect(),
        }
    }

    /// The age of the newest version.
    pub(super) fn age(&self) -> Duration {
        Duration::from_secs(self.age_seconds)
    }

    /// Whether the newest version is the one in use.
    pub(super) fn is_confirmed(&self) -> bool {
        self.version_in_use == Some(self.version)
    }
}

impl WrittenView {
    pub(super) fn of(mut written: SecretWritten) -> Self {
        // Another write may have followed this one.
        let versions = &mut written.secret.versions;
        versions.retain(|it| it.version <= written.version);
        Self(SecretView {
            version: written.version,
            ..SecretView::of(written.secret)
        })
    }
}

impl Output for SecretView {
    fn text(&self) -> String {
        let mut table = Table::new(&["VERSION", "WRITTEN", "BY", "ORIGIN", "STATE"]);
        for it in self.versions.iter().rev() {
            let state = match self.version_in_use {
                Some(in_use) if in_use == it.version => "in use",
                Some(in_use) if in_use > it.version => "former",
                Some(_) | None => "unconfirmed",
            };
            table.row([
                it.version.to_string(),
                local(it.written_ms),
                it.author.clone(),
                if it.generated { "generated" } else { "put" }.to_owned(),
                state.to_owned(),
            ]);
        }
        let rules = self.rules.as_ref().map(|it| format!("  rules: {it}\n"));
        let name = &self.name;
        let owner = &self.owner;
        let rules = rules.unwrap_or_default();
        format!("{name}\n  owner: {owner}\n{rules}{}", table.text())
    }
}

impl Output for ListView {
    fn text(&self) -> String {
        let mut table = Table::new(&["SECRET", "OWNER", "VERSION", "IN USE", "AGE", "CHANGED"]);
        for secret in &self.secrets {
            let in_use = secret.version_in_use;
            let newest = secret.versions.last();
            table.row([
                secret.name.clone(),
                secret.owner.clone(),
                secret.version.to_string(),
                in_use.map_or_else(|| "-".to_owned(), |it| it.to_string()),
                approximate(secret.age()),
                newest.map(|it| local(it.written_ms)).unwrap_or_default(),
            ]);
        }
        table.text() + &count_line(self.secrets.len(), self.total, "secret")
    }
}

impl Output for WrittenView {
    fn text(&self) -> String {
        let SecretView { name, version, .. } = &self.0;
        let Some(rules) = self.0.rules.as_ref().filter(|_| !self.0.is_confirmed()) else {
            return format!("{name} has version {version}\n");
        };
        let in_use = self.0.version_in_use;
        let in_use = in_use.map(|it| format!("Version {it} remains in use until then.\n"));
        format!(
            "{name} has version {version}: {rules}\nRead it, set it on the device, and confirm \
             that:\n  ward secret get {name} --reason TEXT\n  ward secret confirm {name} --version \
             {version}\n{}",
            in_use.unwrap_or_default()
        )
    }
}

impl Output for DeletedView {
    fn text(&self) -> String {
        match self.version {
            Some(version) => format!("version {version} of {} is deleted\n", self.name),
            None => format!("{} is deleted with all its versions\n", self.name),
        }
    }
}
