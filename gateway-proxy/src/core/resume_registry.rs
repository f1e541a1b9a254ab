//! The flows of this core that an edge can resume after it has lost a tunnel (ADR 0032). The edge
//! sends RESUME on another tunnel, whose task hands that tunnel to the flow.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use common::ids::{DeviceId, FlowId};
use tokio::time::{Instant, timeout_at};

use crate::admission::refusal::RejectReason;
use crate::flow::{NextTunnel, ResumedTunnel, TunnelSource};
use crate::limits::RESUME_COMMANDS_MAX;
use crate::tunnel::frame::{FlowNumber, Open, ResumeKey};
use crate::tunnel::{ResumeError, Tunnel};

/// Shared by every data thread. Bounded by the limits of flows.
pub(super) struct ResumeRegistry {
    flows: Mutex<HashMap<FlowKey, ResumableFlow>>,
    /// How long a flow waits for its next tunnel.
    hold: Duration,
}

/// A flow, and the key of its OPEN: where an edge has had to open it twice, each is called alone.
type FlowKey = (FlowId, ResumeKey);

struct ResumableFlow {
    device: DeviceId,
    commands: Arc<CommandQueue>,
}

/// The commands that wait for one flow. A tokio channel would use a kilobyte per flow.
#[derive(Default)]
struct CommandQueue(Mutex<(VecDeque<ResumeCommand>, Option<Waker>)>);

pub(super) enum ResumeCommand {
    /// To resume it on this tunnel.
    Resume(Box<ArrivedTunnel>),
    End,
}

/// An edge that has come on another tunnel.
pub(super) struct ArrivedTunnel {
    pub(super) tunnel: Box<Tunnel>,
    /// The flow's number on it.
    pub(super) number: FlowNumber,
    /// What the edge has delivered.
    pub(super) delivered: u64,
}

/// Who calls, and what for.
pub(super) struct ResumeRequest<'a> {
    /// As the tunnel's certificate says.
    pub(super) device: &'a DeviceId,
    pub(super) flow: FlowId,
    pub(super) key: &'a ResumeKey,
}

/// A flow's own end: it can be called as long as this lives.
pub(super) struct ResumeHandle {
    all: Arc<ResumeRegistry>,
    /// `None` where another flow has the same id and key, and can be called alone.
    flow: Option<FlowKey>,
    commands: Arc<CommandQueue>,
    /// One that the flow has been woken for.
    command: Option<ResumeCommand>,
}

impl ResumeRegistry {
    /// Its flows wait for `hold` after the loss of their tunnel.
    pub(super) fn new(hold: Duration) -> Self {
        Self {
            flows: Mutex::default(),
            hold,
        }
    }

    /// Lets a flow of this device be called.
    pub(super) fn register(self: &Arc<Self>, device: &DeviceId, open: &Open) -> ResumeHandle {
        let commands = Arc::<CommandQueue>::default();
        let flow = match lock(&self.flows).entry((open.flow, open.key.clone())) {
            Entry::Occupied(_) => None,
            Entry::Vacant(vacant) => {
                let key = vacant.key().clone();
                vacant.insert(ResumableFlow {
                    device: device.clone(),
                    commands: Arc::clone(&commands),
                });
                Some(key)
            }
        };
        ResumeHandle {
            all: Arc::clone(self),
            flow,
            commands,
            command: None,
        }
    }

    /// Calls a flow.
    ///
    /// # Errors
    /// The command, and why it reaches no flow. A device without a right to the flow does not learn
    /// whether it exists.
    pub(super) fn send(
        &self,
        request: &ResumeRequest<'_>,
        command: ResumeCommand,
    ) -> Result<(), (ResumeCommand, RejectReason)> {
        let all = lock(&self.flows);
        let flow = all.get(&(request.flow, request.key.clone()));
        let flow = flow.filter(|it| it.device == *request.device);
        let Some(flow) = flow else {
            return Err((command, RejectReason::FlowUnknown));
        };
        let pushed = flow.commands.push(command);
        pushed.map_err(|command| (command, RejectReason::Overloaded))
    }
}

impl CommandQueue {
    /// Returns the command where too many wait.
    fn push(&self, command: ResumeCommand) -> Result<(), ResumeCommand> {
        let (commands, waker) = &mut *lock(&self.0);
        if commands.len() >= RESUME_COMMANDS_MAX {
            return Err(command);
        }
        commands.push_back(command);
        if let Some(waker) = waker.take() {
            waker.wake();
        }
        Ok(())
    }

    fn poll_next(&self, context: &Context<'_>) -> Poll<ResumeCommand> {
        let (commands, waker) = &mut *lock(&self.0);
        if let Some(command) = commands.pop_front() {
            return Poll::Ready(command);
        }
        *waker = Some(context.waker().clone());
        Poll::Pending
    }
}

/// Nothing behind these locks can be left half done.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl TunnelSource for ResumeHandle {
    fn poll_called(
        &mut self,
        context: &mut Context<'_>,
        resumable: &RangeInclusive<u64>,
    ) -> Poll<()> {
        while self.command.is_none() {
            match ready!(self.commands.poll_next(context)) {
                ResumeCommand::Resume(arrived) if !resumable.contains(&arrived.delivered) => {
                    arrived.refuse();
                }
                // The edge has given that attempt up, and may have resumed the flow on another
                // tunnel.
                ResumeCommand::Resume(arrived) if !arrived.tunnel.is_idle() => {}
                command @ (ResumeCommand::Resume(_) | ResumeCommand::End) => {
                    self.command = Some(command);
                }
            }
        }
        Poll::Ready(())
    }

    fn next(&mut self, delivered: u64, resumable: RangeInclusive<u64>) -> NextTunnel<'_> {
        let until = Instant::now() + self.all.hold;
        Box::pin(async move {
            loop {
                let called = poll_fn(|context| self.poll_called(context, &resumable));
                if timeout_at(until, called).await.is_err() {
                    return Err(ResumeError::TooLate);
                }
                match self.command.take() {
                    Some(ResumeCommand::Resume(arrived)) => {
                        if let Some(joined) = arrived.join(delivered) {
                            let flow = self.flow.as_ref().map(|(flow, _)| flow.to_string());
                            tracing::info!(flow, "flow resumed on another tunnel");
                            return Ok(joined);
                        }
                    }
                    Some(ResumeCommand::End) => return Err(ResumeError::Over),
                    None => {}
                }
            }
        })
    }
}

impl ArrivedTunnel {
    /// Bytes that the edge lacks are not buffered. The command may be late, and the flow may have
    /// continued since: the edge decides.
    fn refuse(self) {
        let why = ResumeError::BytesLost.as_str();
        self.tunnel.abort(self.number, why);
    }

    /// Moves the tunnel to the flow's thread. `None` when it is of no use.
    fn join(mut self, delivered: u64) -> Option<ResumedTunnel> {
        self.tunnel.move_to_current_runtime().ok()?;
        self.tunnel.inbox.flow()?.resume_at(delivered).ok()?;
        Some(ResumedTunnel {
            tunnel: self.tunnel,
            number: self.number,
            delivered: self.delivered,
            needs_answer: true,
        })
    }
}

impl Drop for ResumeHandle {
    fn drop(&mut self) {
        if let Some(flow) = &self.flow {
            lock(&self.all.flows).remove(flow);
        }
    }
}

#[cfg(test)]
mod tests {
    use protocols::protocol::Protocol;

    use super::*;

    fn open() -> Open {
        Open {
            flow: FlowId::random(),
            service: "lab".parse().unwrap(),
            protocol: Protocol::Hl7,
            source: None,
            destination: None,
            key: ResumeKey::random(),
            replay_kib: 0,
            has_other_cores: false,
        }
    }

    // Mutation: a device that knows the flow's id reaches it.
    #[test]
    fn a_flow_is_resumed_only_with_its_device_and_key() {
        let commands = Arc::new(ResumeRegistry::new(Duration::ZERO));
        let open = open();
        let [device, other] = ["mon-1", "mon-2"].map(|name| name.parse::<DeviceId>().unwrap());
        let callable = commands.register(&device, &open);
        // Its id and key are in use: a second flow with both is not registered.
        drop(commands.register(&other, &open));
        let send = |device: &DeviceId, key: &ResumeKey| {
            let flow = open.flow;
            let called = commands.send(&ResumeRequest { device, flow, key }, ResumeCommand::End);
            called.map_err(|(_, refusal)| refusal)
        };
        assert_eq!(send(&other, &open.key), Err(RejectReason::FlowUnknown));
        assert_eq!(
            send(&device, &ResumeKey::random()),
            Err(RejectReason::FlowUnknown)
        );
        let context = Context::from_waker(Waker::noop());
        assert!(callable.commands.poll_next(&context).is_pending());
        assert_eq!(send(&device, &open.key), Ok(()));
        assert!(matches!(
            callable.commands.poll_next(&context),
            Poll::Ready(ResumeCommand::End)
        ));
        drop(callable);
        assert_eq!(send(&device, &open.key), Err(RejectReason::FlowUnknown));
    }

    #[tokio::test]
    async fn a_command_wakes_the_flow_and_too_many_are_refused() {
        let queue = Arc::<CommandQueue>::default();
        let waiting = Arc::clone(&queue);
        let next = async move { poll_fn(|context| waiting.poll_next(context)).await };
        let flow = sys::task::spawn("flow", next);
        while lock(&queue.0).1.is_none() {
            tokio::task::yield_now().await;
        }
        for _ in 0..RESUME_COMMANDS_MAX {
            assert!(queue.push(ResumeCommand::End).is_ok());
        }
        assert!(queue.push(ResumeCommand::End).is_err());
        assert!(matches!(flow.await.unwrap(), ResumeCommand::End));
        assert!(queue.push(ResumeCommand::End).is_ok());
    }
}
