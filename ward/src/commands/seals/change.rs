//! `ward seal add`, `prove`, `remove` and `rotate`.

use clap::Args;
use common::reason::Reason as KmsReason;
use kms_client::Client;
use kms_client::model::{KeyRingStatus, NewSeal, PendingSeal, ProvedSeal, Seal, SealKind, Seals};
use kms_server::seal::Share;
use serde::Serialize;

use super::old_backups::OldBackups;
use super::rotation;
use super::status::description;
use crate::arguments::GlobalOptions;
use crate::confirm::confirm_by_name;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::node_names::NodeNames;
use crate::output::{Output, print, print_note};
use crate::shares;

/// Which seal to prove.
#[derive(Args, Debug)]
pub(crate) struct ProveArguments {
    /// Its name in `ward seal status`.
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    options: RotationOptions,
}

/// Which seal to remove.
#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    /// Its name in `ward seal status`.
    #[arg(value_name = "NAME")]
    name: String,
    /// Remove it also if a node would then need people with shares to start.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    options: RotationOptions,
}

/// What happens after a rotation has begun.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct RotationOptions {
    /// Return when the rotation has begun; `ward seal status` shows its progress.
    #[arg(long, global = true)]
    no_wait: bool,
    /// Delete the backups that a removed seal still opens, without asking.
    #[arg(long, global = true)]
    delete_backups: bool,
    /// Do not ask anything. Backups are then deleted only with --delete-backups.
    #[arg(long, global = true)]
    yes: bool,
}

/// Adds a seal and proves it.
pub(super) async fn add(
    global: &GlobalOptions,
    client: &Client,
    seal: NewSeal,
) -> Result<(), Failure> {
    let proved = prove_pending(client, client.add_seal(seal).await?).await?;
    let view = ProvedView {
        seal: proved.seal,
        added: true,
    };
    print(global.format(), &view)
}

pub(super) async fn replace(
    global: &GlobalOptions,
    client: &Client,
    seal: NewSeal,
    options: RotationOptions,
) -> Result<(), Failure> {
    let cause = format!("seal rotate {}", arguments_of(&seal));
    let change = SealChange {
        global,
        client,
        cause,
        options,
    };

    // Only the leader sees whether yet another secret is at PATH.new by now.
    let is_repeated = change.is_repeated().await?;
    if is_repeated && !matches!(seal, NewSeal::File) {
        return change.resume().await;
    }

    let before = client.list_seals().await?;
    let pending = match client.replace_seal(seal).await {
        Err(error) if is_repeated && error.reason() == KmsReason::IdExists => {
            return change.resume().await;
        }
        pending => pending?,
    };
    let proved = prove_pending(client, pending).await?;
    change.finish_proof(&before, proved.seal).await
}

fn arguments_of(seal: &NewSeal) -> String {
    if let NewSeal::Shares { threshold, count } = seal {
        format!("shares --count {count} --threshold {threshold}")
    } else if let NewSeal::Pkcs11 { key_label } = seal {
        format!("pkcs11 --key-label {key_label}")
    } else {
        "file".to_owned()
    }
}

/// Proves a seal that is listed.
pub(super) async fn prove(
    global: &GlobalOptions,
    client: &Client,
    ProveArguments { name, options }: ProveArguments,
) -> Result<(), Failure> {
    let cause = format!("seal prove {name}");
    let change = SealChange {
        global,
        client,
        cause,
        options,
    };
    if change.is_repeated().await? {
        return change.resume().await;
    }

    let before = client.list_seals().await?;
    let Some(seal) = before.seals.iter().find(|it| it.name == name) else {
        let sentence = "the cluster has no seal of this name: `ward seal status` lists them";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let needed = if seal.pending {
        seal.count
    } else {
        seal.threshold
    };
    let texts = match needed {
        Some(count) => {
            let cluster = client.cluster_status().await?.cluster_id;
            let set = shares::read_set(cluster, &[&seal.name], Some(count as usize))?;
            set.shares().iter().map(Share::text).collect()
        }
        None => Vec::new(),
    };
    let proved = client.prove_seal(&seal.name, &texts).await?;
    change.finish_proof(&before, proved.seal).await
}

pub(super) async fn remove(
    global: &GlobalOptions,
    client: &Client,
    RemoveArguments {
        name,
        force,
        options,
    }: RemoveArguments,
) -> Result<(), Failure> {
    let cause = format!("seal remove {name}");
    let change = SealChange {
        global,
        client,
        cause,
        options,
    };
    if change.is_repeated().await? {
        return change.resume().await;
    }

    if !options.yes {
        let effect = format!("After this {name} opens neither the cluster nor its later backups.");
        confirm_by_name("remove", &name, &effect)?;
    }
    let begun = client.remove_seal(&name, force).await?;
    change.finish(begun, None, vec![name]).await
}

/// A rotation of `key`, `root` or `term`, which changes no seal. Awaiting `begin` begins it.
pub(super) async fn rotate(
    global: &GlobalOptions,
    client: &Client,
    key: &str,
    begin: impl Future<Output = kms_client::Result<KeyRingStatus>>,
    options: RotationOptions,
) -> Result<(), Failure> {
    let cause = format!("seal rotate {key}");
    let change = SealChange {
        global,
        client,
        cause,
        options,
    };
    if change.is_repeated().await? {
        return change.resume().await;
    }

    change.finish(begin.await?, None, Vec::new()).await
}

async fn prove_pending(client: &Client, pending: PendingSeal) -> Result<ProvedSeal, Failure> {
    let name = &pending.seal.name;
    // The proof is of what the holders have written down, not of what was shown to them.
    let typed = match pending.seal.threshold {
        Some(threshold) => shares::hand_out(&pending.shares, threshold).map_err(|failure| {
            failure.and("the seals are unchanged, and the shares that were shown open nothing")
        })?,
        None => Vec::new(),
    };
    client.prove_seal(name, &typed).await.map_err(|error| {
        Failure::from(error).and(format_args!(
            "while `ward seal status` shows the seal as pending, `ward seal prove {name}` \
             completes it"
        ))
    })
}

/// A command that changes the key ring, and may then delete backups. Each of the two steps can need
/// an approval, after which the command is repeated.
struct SealChange<'a> {
    global: &'a GlobalOptions,
    client: &'a Client,
    /// The command, as its requests for deletions name it.
    cause: String,
    options: RotationOptions,
}

impl SealChange<'_> {
    fn may_delete(&self) -> bool {
        self.options.delete_backups || (self.dialog().is_some() && !self.options.no_wait)
    }

    fn dialog(&self) -> Option<Dialog> {
        Dialog::open().filter(|_| !self.options.yes)
    }

    /// Whether an earlier run has done all but the deletion.
    async fn is_repeated(&self) -> Result<bool, Failure> {
        Ok(
            self.may_delete()
                && OldBackups::is_deletion_requested(self.client, &self.cause).await?,
        )
    }

    async fn resume(&self) -> Result<(), Failure> {
        print_note(format_args!(
            "This only deletes the backups that your earlier `ward {}` has left. No seal changes.",
            self.cause
        ));
        let key_ring = self.client.list_seals().await?.key_ring;
        self.finish(key_ring, None, Vec::new()).await
    }

    /// Finds out from the lists whether the proof has replaced seals: the answer to a proof that
    /// was sent twice does not name them.
    async fn finish_proof(&self, before: &Seals, seal: Seal) -> Result<(), Failure> {
        let after = self.client.list_seals().await?;
        let active = before.seals.iter().filter(|it| !it.pending);
        let mut removed: Vec<_> = active.map(|it| it.name.clone()).collect();
        let added = !removed.contains(&seal.name);
        removed.retain(|name| after.seals.iter().all(|it| it.name != *name));
        if removed.is_empty() {
            return print(self.global.format(), &ProvedView { seal, added });
        }
        self.finish(after.key_ring, Some(seal), removed).await
    }

    /// Follows the rotation, deletes backups, and prints both.
    async fn finish(
        &self,
        begun: KeyRingStatus,
        seal: Option<Seal>,
        removed: Vec<String>,
    ) -> Result<(), Failure> {
        let names = NodeNames::load(&self.global.data_dir)?;
        let key_ring = if self.options.no_wait {
            begun
        } else {
            rotation::wait(self.client, &names).await?
        };

        // The seals have changed whatever happens here, and the output must report that.
        let mut backups = OldBackups::default();
        let deleted = Box::pin(self.delete_backups(&mut backups)).await;
        let view = RotationView {
            seal,
            removed,
            key_ring,
            backups,
            names,
        };
        print(self.global.format(), &view)?;
        deleted.map_err(|failure| failure.of("the change is made, but backups are not deleted"))
    }

    /// Finds those that a removed seal opens, and deletes them if that is requested.
    async fn delete_backups(&self, backups: &mut OldBackups) -> Result<(), Failure> {
        match OldBackups::find(self.client, self.may_delete()).await {
            Ok(found) => *backups = found,
            Err(failure) if self.options.delete_backups => return Err(failure),
            Err(failure) => print_note(format_args!(
                "warning: check with `ward backup list` which backups a removed seal opens: {}",
                failure.sentence()
            )),
        }

        if self.options.delete_backups || backups.confirm_deletion(self.dialog())? {
            backups.delete(self.client, &self.cause).await?;
        }
        Ok(())
    }
}

/// A seal that was proved.
#[derive(Serialize)]
struct ProvedView {
    seal: Seal,
    /// Whether this proof has made it a seal of the cluster.
    added: bool,
}

impl Output for ProvedView {
    fn text(&self) -> String {
        let name = &self.seal.name;
        let description = description(&self.seal);
        if self.added {
            format!(
                "{name} is added and proved: {description}\n\
                 Earlier backups do not open with it. Unless backups are scheduled, save a new \
                 one: ward backup save --out FILE\n"
            )
        } else {
            format!("{name} is proved: {description}\n")
        }
    }
}

/// A rotation, and the change of seals that caused it.
#[derive(Serialize)]
struct RotationView {
    /// The seal that replaces the removed ones; null if there is none.
    seal: Option<Seal>,
    removed: Vec<String>,
    key_ring: KeyRingStatus,
    #[serde(flatten)]
    backups: OldBackups,
    #[serde(skip)]
    names: NodeNames,
}

impl Output for RotationView {
    fn text(&self) -> String {
        let mut text = String::new();
        if let Some(seal) = &self.seal {
            text += &format!("{} is added and proved: {}\n", seal.name, description(seal));
        }
        for name in &self.removed {
            text += &format!("{name} is removed\n");
        }
        let ring = &self.key_ring;
        text += &match ring.stage {
            None => format!(
                "rotated: root key version {}, term {}; former terms are erased on every node\n",
                ring.root_version, ring.term
            ),
            Some(_) => format!(
                "{}\nThe cluster completes the rotation by itself; see: ward seal status\n",
                rotation::summary(ring, &self.names)
            ),
        };
        if self
            .seal
            .as_ref()
            .is_some_and(|it| it.kind == SealKind::File)
        {
            text += "On every node, move the seal file's PATH.new to PATH.\n";
        }
        text + &self.backups.text()
    }
}
