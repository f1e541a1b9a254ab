//! `ward up`: the whole stack of one machine, from the data directory to Ctrl-C.
//!
//! `create_cluster` makes the cluster, `join` adds nodes, gateways and devices, `supervise`
//! restarts each process (`child`) as the `plan` has it, `startup` has their phases, `running`
//! stops them. `collector` and `kmip` add what the stack can do without. `operator` is for
//! the steps that the processes' own identities cannot do.

mod child;
mod collector;
mod collector_ports;
mod create_cluster;
mod join;
mod kmip;
mod messages;
mod operator;
pub(crate) mod options;
mod plan;
mod ready_file;
mod renewal;
mod route_listeners;
mod running;
mod saved_routes;
mod settings;
mod stale_processes;
mod start;
mod startup;
mod stop_timeout;
mod supervise;
mod tls;

use std::path::Path;
use std::sync::Arc;

use self::running::Stack;
use common::disk::DiskMonitor;
pub(crate) use options::{ArchiveMode, UpArguments};
use plan::Plan;
use ready_file::ReadyFile;
use sys::file::Lock;
use sys::task::AbortOnDrop;

use self::options::UpOptions;
use self::route_listeners::{RouteDirection, RouteListener};
use crate::error::{Failure, Reason};
use crate::layout::{Layout, ProcessName};
use crate::output::print_note;
use crate::runtime;

/// Runs the stack of `dir` until SIGINT or SIGTERM.
pub(crate) fn run(dir: &Path, arguments: UpArguments) -> Result<(), Failure> {
    // Before anything is written: a wrong FILE or LISTEN changes nothing.
    let ready_file = arguments.ready_file.map(ReadyFile::at).transpose()?;
    let given_tls = arguments.tls.checked()?;
    let listeners = arguments
        .route
        .into_iter()
        .map(|it| RouteListener::find(it, RouteDirection::ToService));
    let reverse = arguments.reverse_route.into_iter();
    let listeners =
        listeners.chain(reverse.map(|it| RouteListener::find(it, RouteDirection::ToDevice)));
    let listeners = listeners.collect::<Result<Vec<_>, Failure>>()?;
    if !arguments.any_address {
        route_listeners::refuse_any_address(&listeners)?;
    }
    if !dir.join("cluster.toml").exists() {
        // Nor does a port that is in use; here no earlier run can be using it.
        route_listeners::check(&listeners)?;
    }
    let layout = Layout::create(dir)?;
    let _lock = lock(&layout)?;
    if let Some(earlier) = &ready_file {
        earlier.remove()?;
    }
    let cluster = create_cluster::load_or_plan(&layout, arguments.nodes)?;

    // Each start of a process writes its settings and its id, also on a full disk.
    let disks = DiskMonitor::default();
    disks.watch_state(&[("data", layout.root())], RESERVE_BYTES);

    let routes_are_saved = listeners.is_empty() && !arguments.forget_routes;
    let options = UpOptions {
        listeners: if routes_are_saved {
            saved_routes::load(&layout)?
        } else {
            listeners
        },
        routes_are_saved,
        tls: arguments.tls.with_saved(given_tls, &layout)?,
        archive: arguments.archive,
        collector: arguments.collector,
        kmip: arguments.kmip,
        core_address: arguments.core_address,
        operator: arguments.operator,
    };
    let plan = Plan::new(layout, cluster, options);
    runtime::block_on(serve(Arc::new(plan), ready_file, arguments.supervised))
}

async fn serve(
    plan: Arc<Plan>,
    ready_file: Option<ReadyFile>,
    supervised: bool,
) -> Result<(), Failure> {
    let stop = sys::shutdown::requested(supervised);
    tokio::pin!(stop);
    let mut stack = Stack::new(Arc::clone(&plan));
    let renewing = operator::renewal_loop(Arc::clone(&plan));
    let renewal = AbortOnDrop(sys::task::spawn("operator certificate", renewing));
    let outcome = tokio::select! {
        started = bring_up(&plan, &mut stack, ready_file.as_ref()) => match started {
            Ok(()) => (&mut stop).await.map_err(|error| Failure::io("the signals", &error)),
            Err(failure) => Err(failure),
        },
        _ = &mut stop => Err(Failure::new(
            Reason::INTERRUPTED,
            "stopped before everything was up; start it again to continue",
        )),
    };
    let outcome = outcome.and(ready_file.map_or(Ok(()), |file| file.remove()));
    drop(renewal);
    stack.stop().await;
    if outcome.is_ok() {
        print_note("Stopped. The same command brings everything back.");
    }
    outcome
}

async fn bring_up(
    plan: &Arc<Plan>,
    stack: &mut Stack,
    ready_file: Option<&ReadyFile>,
) -> Result<(), Failure> {
    let begun = sys::clock::monotonic();
    let names: Vec<_> = [ProcessName::Edge, ProcessName::Core, ProcessName::Collector]
        .into_iter()
        .chain([ProcessName::Kmip])
        .chain(plan.cluster().node_names())
        .collect();
    stale_processes::clear(plan.layout(), &names).await?;
    route_listeners::check(plan.listeners())?;
    if let Err(failure) = plan.take_collector_ports() {
        print_note(format_args!("The collector is not started: {failure}"));
    }
    start::start(stack).await?;
    Box::pin(kmip::start(stack)).await;
    // Only now: a start that fails leaves the routes of the last one that worked.
    if !plan.has_saved_routes() {
        saved_routes::store(plan.layout(), plan.listeners())?;
    }
    plan.tls().store(plan.layout())?;
    let took = begun.elapsed();

    // The nodes continue, since an enrolment and its approval need them.
    let gateways = [ProcessName::Core, ProcessName::Edge];
    if !stack.status().missing(&gateways).is_empty() {
        print_note("The nodes run, but no device is served until both gateways are enrolled.");
        return Ok(());
    }

    // They are listed for people only, so a policy or a slow node does not stop the start.
    let listed = tokio::time::timeout(LIST_TIMEOUT, collector::list_routes(plan)).await;
    messages::running(stack, listed.ok().flatten(), took);
    ready_file.map_or(Ok(()), |file| file.write(stack))
}

fn lock(layout: &Layout) -> Result<Lock, Failure> {
    Lock::acquire(&layout.lock()).map_err(|error| {
        if error.kind() != std::io::ErrorKind::WouldBlock {
            return Failure::io("the lock of the data directory", &error);
        }
        let sentence = format!(
            "another `ward up` runs on {} ({error}): stop it, or give another --data-dir",
            layout.root().display()
        );
        Failure::new(Reason::LOCKED, sentence)
    })
}

const LIST_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);

/// For the settings and process ids of some dozen starts.
const RESERVE_BYTES: u64 = 256 << 10;
