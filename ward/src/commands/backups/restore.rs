//! `ward init --restore` and `ward backup restore`: the first node of a new generation.

use std::sync::Arc;

use common::generation::Generation;
use common::time::rfc3339_or_unknown;
use kms_server::backup::{Backup, BackupError, Fork};
use kms_server::node::Undone;
use kms_server::seal::{SealSecret, SealSettings};
use kms_server::{Config, NodeError, Operator, RestoreOptions};
use net::identity::IdentityDir;

use super::restored::{BranchView, DestructionView, RestoredView};
use super::{folder_owner, verify};
use crate::arguments::GlobalOptions;
use crate::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::first_node::{FirstNode, FirstNodeArguments, RestoreArguments, no_host, seal_path};
use crate::host::ProcessFolder;
use crate::output::{print, print_note, prompt};
use crate::time::with_shown_times;

/// Restores a backup into a folder that is no node's.
pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: RestoreArguments,
) -> Result<(), Failure> {
    let begun = sys::clock::monotonic();
    let backup = read(&arguments, arguments.from_generation.map(Generation::new))?;
    let home = ProcessFolder::create(&arguments.node.out)?;
    undo_interrupted(&home, &arguments.node)?;
    check(&home, &arguments)?;
    let backup = settle_fork(backup, &arguments)?;
    let secret = if arguments.shares {
        verify::secret_of_shares(&backup)?
    } else {
        secret_on_this_host(&home, &backup, &arguments.node)?
    };

    let other_owner = folder_owner::warning(&arguments.backup, home.root());
    let other_owner = other_owner.filter(|_| !arguments.practice);

    let undone_file = home.join("undone.txt");
    let mut view = make_node(home, backup, secret, arguments).await?;
    let saved = sys::file::write_atomic(&undone_file, view.account(usize::MAX).as_bytes(), 0o600);
    view.undone_file = saved.is_ok().then_some(undone_file);
    view.duration_ms = begun.elapsed().as_millis();

    print(global.format(), &view)?;
    view.approval_note().into_iter().for_each(print_note);
    other_owner.into_iter().for_each(print_note);
    Ok(())
}

fn read(arguments: &RestoreArguments, generation: Option<Generation>) -> Result<Backup, Failure> {
    let path = &arguments.backup;
    Backup::inspect_in(path, generation).map_err(|error| {
        let failure = Failure::from(error).of(path.display());
        match folder_owner::advice_if_unreadable(path) {
            Some(advice) => failure.and(advice),
            None => failure,
        }
    })
}

/// Returns the backup to restore, before people have typed their shares. If the folder has a fork,
/// a person at a terminal chooses the branch, and a script is refused.
fn settle_fork(backup: Backup, arguments: &RestoreArguments) -> Result<Backup, Failure> {
    let checked = backup.check_restorable(arguments.allow_older);
    let can_prompt = is_at_terminal() && arguments.backup.is_dir();
    let (Err(BackupError::Forked(fork)), true) = (&checked, can_prompt) else {
        return Ok(checked.map(|()| backup)?);
    };

    let chosen = read(arguments, Some(prompt_for_branch(fork)?))?;
    chosen.check_restorable(arguments.allow_older)?;
    Ok(chosen)
}

fn prompt_for_branch(fork: &Fork) -> Result<Generation, Failure> {
    print_note(
        "Several clusters have written backups side by side, as after a restore for a test. Each \
         lacks the others' changes:",
    );
    for branch in &fork.branches {
        print_note(format_args!("  {}", with_shown_times(&branch.to_string())));
    }

    let typed = prompt("Type the generation that your devices and people have used: ")?;
    let mut generations = fork.branches.iter().map(|branch| branch.generation());
    let chosen = generations.find(|generation| generation.to_string() == typed.trim());
    chosen.ok_or_else(|| {
        let sentence = "nothing was restored: type the number of one of these generations";
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })
}

async fn make_node(
    home: ProcessFolder,
    backup: Backup,
    secret: SealSecret,
    arguments: RestoreArguments,
) -> Result<RestoredView, Failure> {
    let backup = Arc::new(backup);
    let marker = home.join(MARKER);
    let second = IdentityDir::new(home.join("second-operator"));
    let (node, config) = FirstNode::prepare(home, &arguments.node)?;
    let with_key = |id| second.create_csr().map(|csr_der| Operator { id, csr_der });
    let options = RestoreOptions {
        config,
        backup: Arc::clone(&backup),
        secret,
        operator: node.operator(&arguments.node.operator)?,
        second_operator: arguments.second_operator.map(with_key).transpose()?,
        allow_older: arguments.allow_older,
        generation_min: arguments
            .generation
            .map_or(Generation::FIRST, Generation::new),
        is_practice: arguments.practice,
    };

    let failed = |error| Failure::io(format!("cannot change {}", marker.display()), &error);
    sys::file::write_atomic(&marker, b"", 0o600).map_err(failed)?;
    let restored = kms_server::restore(options).await;
    let restored = restored.inspect_err(|_| drop(std::fs::remove_file(&marker)))?;
    let has_second = restored.second_operator_der.is_some();
    if let Some(der) = restored.second_operator_der {
        node.store_operator(&second, der, &restored.initialized)?;
    }
    let node = node.finish(restored.initialized)?;
    std::fs::remove_file(&marker).map_err(failed)?;

    Ok(RestoredView {
        node,
        operator_id: arguments.node.operator,
        second_operator: has_second.then(|| second.path().to_owned()),
        generation: restored.generation.number(),
        index: restored.index,
        through: rfc3339_or_unknown(restored.time_ms),
        keys: restored.keys,
        devices: restored.devices,
        added_seal: restored.added_seal,
        sealed_by_hand: restored.sealed_by_hand,
        hardened: restored.is_hardened,
        generation_recorded: restored.is_marked,
        practice: arguments.practice,
        other_generations: BranchView::left_out(&backup),
        pending_destructions: restored
            .destructions
            .into_iter()
            .map(DestructionView::of)
            .collect(),
        undone: Undone::find(&backup, &restored.fork_indexes, &arguments.audit),
        undone_file: None,
        duration_ms: 0,
    })
}

/// Lets a restore be repeated that stopped after the node was complete and before its operator had
/// a certificate. A node that has a log has run, and is never replaced.
fn undo_interrupted(home: &ProcessFolder, arguments: &FirstNodeArguments) -> Result<(), Failure> {
    let operator = arguments.operator_out.clone();
    let operator = IdentityDir::new(operator.unwrap_or_else(|| home.join("operator")));
    let identity = home.join("identity.toml");
    let is_interrupted = home.join(MARKER).exists() && identity.exists();
    if !is_interrupted || operator.has_certificate() || home.join("log").exists() {
        return Ok(());
    }
    let removed = std::fs::remove_file(&identity);
    removed.map_err(|error| Failure::io(format!("cannot remove {}", identity.display()), &error))
}

/// Refuses before people have typed their shares.
fn check(home: &ProcessFolder, arguments: &RestoreArguments) -> Result<(), Failure> {
    if home.join("identity.toml").exists() {
        let sentence = format!(
            "{} is the folder of a node already: restore into a new --out",
            home.root().display()
        );
        return Err(Failure::new(Reason::ALREADY_INITIALISED, sentence));
    }
    if arguments.node.host.is_none() && !home.join("node.toml").exists() {
        return Err(no_host(home));
    }
    if arguments.second_operator.as_ref() == Some(&arguments.node.operator) {
        let sentence = "give --second-operator another id than --operator";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    for dir in &arguments.audit {
        let failed = |error| Failure::io(format!("cannot read --audit {}", dir.display()), &error);
        std::fs::read_dir(dir).map_err(failed)?;
    }
    Ok(())
}

/// Writes no settings: the next try may name another seal.
fn secret_on_this_host(
    home: &ProcessFolder,
    backup: &Backup,
    arguments: &FirstNodeArguments,
) -> Result<SealSecret, Failure> {
    let settings = home.join("node.toml");
    let seals = match arguments.seal.as_deref() {
        None if settings.exists() => Config::load(&settings).map_err(NodeError::from)?.seals,
        requested => SealSettings {
            file: Some(seal_path(home, requested)?),
            pkcs11: None,
        },
    };
    backup.secret(&seals).map_err(|error| {
        Failure::from(error)
            .and("use --shares, --seal FILE, or a node.toml with [seal.pkcs11] in --out")
    })
}

/// The file that a node's folder has while it is restored.
const MARKER: &str = "restoring";
