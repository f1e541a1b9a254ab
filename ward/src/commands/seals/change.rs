//! `ward seal add`, `prove`, `remove` and `rotate`.

use clap::Args;
use kms_client::Client;
use kms_client::model::{KeyRingStatus, NewSeal, PendingSeal, ProvedSeal, Seal, SealKind, Seals};
use kms_server::seal::Share;
use serde::Serialize;

use super::old_backups::OldBackups;
use super::rotation;
use super::status::description;
use crate::arguments::GlobalOptions;
use crate::confirm::is_at_terminal;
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
    let before = client.list_seals().await?;
    let proved = prove_pending(client, client.replace_seal(seal).await?).await?;
    finish_proof(global, client, &before, proved.seal, options).await
}

/// Proves a seal that is listed.
pub(super) async fn prove(
    global: &GlobalOptions,
    client: &Client,
    arguments: ProveArguments,
) -> Result<(), Failure> {
    let before = client.list_seals().await?;
    let Some(seal) = before.seals.iter().find(|it| it.name == arguments.name) else {
        let sentence = "the cluster has no seal of this name: `ward seal status` lists them";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let texts = match if seal.pending {
        seal.count
    } else {
        seal.threshold
    } {
        Some(count) => {
            let cluster = client.cluster_status().await?.cluster_id;
            let set = shares::read_set(cluster, &[&seal.name], Some(count as usize))?;
            set.shares().iter().map(Share::text).collect()
        }
        None => Vec::new(),
    };
    let proved = client.prove_seal(&seal.name, &texts).await?;
    finish_proof(global, client, &before, proved.seal, arguments.options).await
}

pub(super) async fn remove(
    global: &GlobalOptions,
    client: &Client,
    arguments: RemoveArguments,
) -> Result<(), Failure> {
    let key_ring = client.remove_seal(&arguments.name, arguments.force).await?;
    let mut view = follow_rotation(global, client, key_ring, arguments.options).await?;
    view.removed.push(arguments.name);
    print(global.format(), &view)
}

/// Follows a rotation that changes no seal.
pub(super) async fn finish_rotation(
    global: &GlobalOptions,
    client: &Client,
    begun: KeyRingStatus,
    options: RotationOptions,
) -> Result<(), Failure> {
    let view = follow_rotation(global, client, begun, options).await?;
    print(global.format(), &view)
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

/// Finds out from the lists whether the proof has replaced seals: the answer to a proof that was
/// sent twice does not name them.
async fn finish_proof(
    global: &GlobalOptions,
    client: &Client,
    before: &Seals,
    seal: Seal,
    options: RotationOptions,
) -> Result<(), Failure> {
    let after = client.list_seals().await?;
    let active = before.seals.iter().filter(|it| !it.pending);
    let mut removed: Vec<_> = active.map(|it| it.name.clone()).collect();
    let added = !removed.contains(&seal.name);
    removed.retain(|name| after.seals.iter().all(|it| it.name != *name));
    if removed.is_empty() {
        return print(global.format(), &ProvedView { seal, added });
    }
    let mut view = follow_rotation(global, client, after.key_ring, options).await?;
    (view.seal, view.removed) = (Some(seal), removed);
    print(global.format(), &view)
}

async fn follow_rotation(
    global: &GlobalOptions,
    client: &Client,
    begun: KeyRingStatus,
    options: RotationOptions,
) -> Result<RotationView, Failure> {
    let names = NodeNames::load(&global.data_dir)?;
    let key_ring = if options.no_wait {
        begun
    } else {
        rotation::wait(client, &names).await?
    };
    // The seals have changed whatever happens here, and the output must report that.
    let may_delete = options.delete_backups || (is_at_terminal() && !options.no_wait);
    let mut backups = OldBackups::find(client, may_delete)
        .await
        .unwrap_or_else(|failure| {
            print_note(format_args!(
                "warning: check with `ward backup list` which backups a removed seal opens: {}",
                failure.sentence()
            ));
            OldBackups::default()
        });
    if options.delete_backups || backups.confirm_deletion()? {
        backups.delete(client).await;
    }
    Ok(RotationView {
        seal: None,
        removed: Vec::new(),
        key_ring,
        backups,
        names,
    })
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
                 Earlier backups do not open with it. Save a new one: ward backup save --out FILE\n"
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
