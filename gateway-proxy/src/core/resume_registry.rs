//! The flows of this core that an edge can resume after it has lost a tunnel (ADR 0032). The edge
//! sends RESUME on another tunnel, whose task hands that tunnel to the flow.

use std::collections::HashMap;
use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use common::ids::{DeviceId, FlowId};
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tokio::time::{Instant, timeout_at};

use crate::admission::refusal::RejectReason;
use crate::flow::{NextTunnel, ResumedTunnel, TunnelSource};
use crate::limits::{RESUME_COMMANDS_MAX, RESUME_HOLD};
use crate::tunnel::frame::{FlowNumber, Open, ResumeKey};
use crate::tunnel::{ResumeError, Tunnel};

/// Shared by every data thread. Bounded by the limits of flows.
#[derive(Debug, Default)]
pub(super) struct ResumeRegistry(Mutex<HashMap<FlowKey, ResumableFlow>>);

/// A flow, and the key of its OPEN: where an edge has had to open it twice, each is called alone.
type FlowKey = (FlowId, ResumeKey);

#[derive(Debug)]
struct ResumableFlow {
    device: DeviceId,
    commands: mpsc::Sender<ResumeCommand>,
}

/// What an edge wants of a flow.
pub(super) enum ResumeCommand {
    /// To resume it on this tunnel.
    Resume(Box<ArrivedTunnel>),
    /// To end it.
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
    commands: mpsc::Receiver<ResumeCommand>,
    /// One that the flow has been woken for.
    command: Option<ResumeCommand>,
}

impl ResumeRegistry {
    /// Lets a flow of this device be called.
    pub(super) fn register(self: &Arc<Self>, device: &DeviceId, open: &Open) -> ResumeHandle {
        let (sender, commands) = mpsc::channel(RESUME_COMMANDS_MAX);
        let opened = (open.flow, open.key.clone());
        let mut all = self.lock();
        let is_new = !all.contains_key(&opened);
        if is_new {
            let flow = ResumableFlow {
                device: device.clone(),
                commands: sender,
            };
            all.insert(opened.clone(), flow);
        }
        drop(all);
        ResumeHandle {
            all: Arc::clone(self),
            flow: is_new.then_some(opened),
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
        let all = self.lock();
        let flow = all.get(&(request.flow, request.key.clone()));
        let flow = flow.filter(|it| it.device == *request.device);
        let Some(flow) = flow else {
            return Err((command, RejectReason::FlowUnknown));
        };
        flow.commands
            .try_send(command)
            .map_err(|error| match error {
                TrySendError::Full(command) => (command, RejectReason::Overloaded),
                TrySendError::Closed(command) => (command, RejectReason::FlowUnknown),
            })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<FlowKey, ResumableFlow>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TunnelSource for ResumeHandle {
    fn poll_called(
        &mut self,
        context: &mut Context<'_>,
        resumable: &RangeInclusive<u64>,
    ) -> Poll<()> {
        while self.command.is_none() {
            match self.commands.poll_recv(context) {
                Poll::Ready(Some(ResumeCommand::Resume(arrived)))
                    if !resumable.contains(&arrived.delivered) =>
                {
                    arrived.refuse();
                }
                // The edge has given that attempt up, and may have resumed the flow on another
                // tunnel.
                Poll::Ready(Some(ResumeCommand::Resume(arrived))) if !arrived.tunnel.is_idle() => {}
                Poll::Ready(Some(command)) => self.command = Some(command),
                Poll::Ready(None) | Poll::Pending => return Poll::Pending,
            }
        }
        Poll::Ready(())
    }

    fn next(&mut self, delivered: u64, resumable: RangeInclusive<u64>) -> NextTunnel<'_> {
        let until = Instant::now() + RESUME_HOLD;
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
            self.all.lock().remove(flow);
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
        }
    }

    // Mutation: a device that knows the flow's id reaches it.
    #[test]
    fn a_flow_is_resumed_only_with_its_device_and_key() {
        let (commands, open) = (Arc::<ResumeRegistry>::default(), open());
        let [device, other] = ["mon-1", "mon-2"].map(|name| name.parse::<DeviceId>().unwrap());
        let mut callable = commands.register(&device, &open);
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
        assert!(callable.commands.try_recv().is_err());
        assert_eq!(send(&device, &open.key), Ok(()));
        assert!(matches!(
            callable.commands.try_recv(),
            Ok(ResumeCommand::End)
        ));
        drop(callable);
        assert_eq!(send(&device, &open.key), Err(RejectReason::FlowUnknown));
    }
}
