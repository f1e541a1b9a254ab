//! The modes of verbs, and the macros that make services of the table in `verbs.rs`.
//!
//! The macros use the names that `verbs.rs` defines and imports.

/// What surrounds a handler, so that no handler can forget it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The handler runs in the caller's request and ends with it. It proposes no command.
    Read,
    /// As [`Self::Read`], but on every node: also on one that is sealed or has no leader.
    Status,
    /// Any node accepts it, and the handler forwards its write to the leader. There the write runs
    /// in a task of its own, as in [`Self::Write`] (`forward.rs`). It needs no approval.
    Forward,
    /// The response leaves only after the last check of the key's epoch, the policies and the
    /// caller.
    KeyUse,
    /// The handler runs in a task of its own, so that its audit record becomes durable also when
    /// the caller gives up. Policies may demand that a second operator approves the request. What
    /// `then` names is no part of the task: it ends with the caller's deadline. Nor is the wait for
    /// a backup of new key material.
    Write,
    /// As [`Self::Write`], for what needs no approval.
    Task,
    /// Not in the table: the handler itself does all that it needs.
    WrittenOut,
}

impl Mode {
    pub(super) const fn served_by(self, service: ServedBy) -> ServedBy {
        match self {
            Self::Status => ServedBy::Anywhere,
            Self::Read
            | Self::Forward
            | Self::KeyUse
            | Self::Write
            | Self::Task
            | Self::WrittenOut => service,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServedBy {
    /// Every node, sealed or not.
    Anywhere,
    /// Every node that has the root key.
    Unsealed,
    /// The leader alone; others name it.
    Leader,
}

/// Makes the services of the table. Each has a header with its generated module, where its verbs
/// are served, and how large its requests are; and a row for each verb.
macro_rules! services {
    ($($package:ident::$module:ident, $served_by:ident, $max:ident {
        $($request:ident: $mode:ident = $handler:path $(, then $then:path)?;)*
    })*) => {
        pub(super) static ENDPOINTS: &[Endpoint] = &[$($(Endpoint {
            path: $package::$request::PATH,
            request_bytes_max: $max,
            serve: |call, encoded| Box::pin(async move {
                let request: $package::$request = verb_service::decode(encoded)?;
                let response = serve!($mode, $request, call, request, $handler $(, $then)?);
                Ok(verb_service::boxed::<$package::$request>(response))
            }),
        },)*)*];

        const SERVICES: &[Service] = &[$(Service {
            name: $package::$module::SERVICE_NAME,
            verbs: &[$(Verb {
                method: verb_name(stringify!($request)),
                name: verb_name(stringify!($request)),
                mode: Mode::$mode,
                served_by: Mode::$mode.served_by(ServedBy::$served_by),
            },)*],
        },)*];

        $($(approvable!($mode, $package, $request);)*)*
    };
}

/// Calls a handler as its [`Mode`] says.
macro_rules! serve {
    (Read, $message:ident, $call:ident, $request:ident, $handler:path) => {
        Response::new($handler(&$call, $request).await?)
    };
    (Status, $($rest:tt)*) => {
        serve!(Read, $($rest)*)
    };
    (Forward, $($rest:tt)*) => {
        serve!(Read, $($rest)*)
    };
    (KeyUse, $message:ident, $call:ident, $request:ident, $handler:path) => {
        Response::new($handler(&$call, $request).await?.release(&$call)?)
    };
    (Write, $message:ident, $call:ident, $request:ident, $handler:path $(, $then:path)?) => {{
        let call = Arc::new($call);
        let own = Arc::clone(&call);
        let write = async move { $handler(&own, $request).await }.boxed();
        let name = verb_name(stringify!($message));
        let written = call.node.writes.run(name, write).await?;
        $(let written = $then(&call, written).await?;)?
        backup_guard::respond(&call, written).await
    }};
    (Task, $($rest:tt)*) => {
        serve!(Write, $($rest)*)
    };
}

/// Lets policies demand an approval of the requests that write.
macro_rules! approvable {
    (Write, $package:ident, $request:ident) => {
        impl ApprovableRequest for $package::$request {
            const NAME: &'static str = stringify!($request);

            fn without_idempotency_key(&self) -> Vec<u8> {
                let mut request = self.clone();
                if let Some(write) = &mut request.write {
                    write.idempotency_key.clear();
                }
                request.write.take_if(|write| write.encoded_len() == 0);
                request.encode_to_vec()
            }
        }
    };
    ($mode:ident, $package:ident, $request:ident) => {};
}

pub(super) use {approvable, serve, services};
