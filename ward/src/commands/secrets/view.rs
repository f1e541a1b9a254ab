//! How secrets are shown, without their values.

use std::collections::BTreeMap;
use std::time::Duration;

use common::secret::UNDELETE_PERIOD;
use common::time::rfc3339_or_unknown;
use kms_client::model::{HiddenSecretVersion, PasswordRules, Secret, SecretVersion, SecretWritten};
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
    /// 0 if it is not set.
    max_versions: u32,
    custom_metadata: BTreeMap<String, String>,
    removed: bool,
    pub(super) hidden_count: u32,
    /// Only `show` has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    hidden_versions: Vec<HiddenView>,
    /// Whether the text has them too. Scripts take its rows for readable versions.
    #[serde(skip)]
    has_hidden_rows: bool,
}

#[derive(Serialize)]
struct HiddenView {
    #[serde(flatten)]
    version: VersionView,
    cause: &'static str,
    hidden: String,
    erased_after: String,
    #[serde(skip)]
    erased_after_ms: u64,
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
    #[serde(skip)]
    pub(super) counts_hidden: bool,
}

/// A secret with a new version.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct WrittenView(SecretView);

#[derive(Serialize)]
pub(super) struct DeletedView {
    pub(super) name: String,
    pub(super) version: Option<u32>,
    pub(super) undoable: bool,
}

#[derive(Serialize)]
pub(super) struct ErasedView {
    pub(super) name: String,
    /// Empty for all that were hidden.
    pub(super) versions: Vec<u32>,
}

impl SecretView {
    pub(super) fn of(secret: Secret) -> Self {
        let newest = secret.versions.last();
        let (version, written_ms) = newest.map_or((0, 0), |it| (it.version, it.written_ms));
        Self {
            name: secret.name,
            owner: secret.owner,
            version,
            version_in_use: secret.version_in_use,
            age_seconds: sys::clock::wall_ms().saturating_sub(written_ms) / 1_000,
            rules: secret.rules,
            versions: secret.versions.into_iter().map(VersionView::of).collect(),
            max_versions: secret.max_versions,
            custom_metadata: secret.custom_metadata,
            removed: secret.removed,
            hidden_count: secret.hidden_count,
            hidden_versions: secret
                .hidden_versions
                .into_iter()
                .map(HiddenView::of)
                .collect(),
            has_hidden_rows: false,
        }
    }

    pub(super) fn with_hidden_rows(secret: Secret) -> Self {
        Self {
            has_hidden_rows: true,
            ..Self::of(secret)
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

impl VersionView {
    fn of(stored: SecretVersion) -> Self {
        Self {
            version: stored.version,
            written: rfc3339_or_unknown(stored.written_ms),
            written_ms: stored.written_ms,
            author: stored.author,
            generated: stored.generated,
        }
    }

    fn row(&self, state: &str) -> [String; 5] {
        [
            self.version.to_string(),
            local(self.written_ms),
            self.author.clone(),
            if self.generated { "generated" } else { "put" }.to_owned(),
            state.to_owned(),
        ]
    }
}

impl HiddenView {
    fn of(hidden: HiddenSecretVersion) -> Self {
        let erased_after_ms = hidden
            .hidden_ms
            .saturating_add(UNDELETE_PERIOD.as_secs() * 1_000);
        Self {
            version: VersionView::of(hidden.version),
            cause: hidden.cause.as_str(),
            hidden: rfc3339_or_unknown(hidden.hidden_ms),
            erased_after: rfc3339_or_unknown(erased_after_ms),
            erased_after_ms,
        }
    }
}

impl ListView {
    fn hidden_text(&self) -> String {
        let mut table = Table::new(&["SECRET", "OWNER", "READABLE", "DELETED"]);
        for secret in &self.secrets {
            table.row([
                secret.name.clone(),
                secret.owner.clone(),
                secret.versions.len().to_string(),
                secret.hidden_count.to_string(),
            ]);
        }
        table.text() + &count_line(self.secrets.len(), self.total, "secret")
    }
}

impl ErasedView {
    pub(super) fn subject(&self) -> String {
        let numbers = Vec::from_iter(self.versions.iter().map(u32::to_string));
        match numbers.as_slice() {
            [] => format!("all deleted and displaced versions of {}", self.name),
            [one] => format!("version {one} of {}", self.name),
            several => format!("the versions {} of {}", several.join(", "), self.name),
        }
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
                // The version in use is deleted.
                None if !it.generated => "former",
                Some(_) | None => "unconfirmed",
            };
            table.row(it.row(state));
        }
        if self.has_hidden_rows {
            for it in self.hidden_versions.iter().rev() {
                let state = format!("{}, erased after {}", it.cause, local(it.erased_after_ms));
                table.row(it.version.row(&state));
            }
        }

        let mut text = format!("{}\n  owner: {}\n", self.name, self.owner);
        if let Some(rules) = &self.rules {
            text += &format!("  rules: {rules}\n");
        }
        if self.max_versions != 0 {
            text += &format!("  max versions: {}\n", self.max_versions);
        }
        text + &table.text()
    }
}

impl Output for ListView {
    fn text(&self) -> String {
        if self.counts_hidden {
            return self.hidden_text();
        }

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

impl Output for ErasedView {
    fn text(&self) -> String {
        format!(
            "erased {}\nThe term key is rotated now, which makes the copies in the nodes' logs \
             unreadable. Earlier backups still have the values.\n",
            self.subject()
        )
    }
}
