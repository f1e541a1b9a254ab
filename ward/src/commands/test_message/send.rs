//! `ward test-message send`: sends one invented message, and checks its acknowledgement.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use archive_access::replay::{Connection, Receiver, ReplayError};
use clap::Args;
use net::address::HostPort;
use protocols::hl7::acknowledgement::Answer;
use protocols::hl7::message::{Message, frame_length};
use serde::Serialize;

use super::values;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};
use crate::receiver_tls::ReceiverTls;

/// Where to send it, and how.
#[derive(Args, Debug)]
pub(crate) struct SendArguments {
    /// A route's listener, or a server: HOST:PORT, or a port of 127.0.0.1.
    #[arg(value_name = "ADDRESS", value_parser = values::address)]
    address: HostPort,
    /// Speak TLS, and trust this authority or self-signed certificate, as PEM.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The name in the listener's certificate [default: the host of ADDRESS].
    #[arg(long, value_name = "NAME", requires = "ca")]
    server_name: Option<String>,
    /// A client certificate with its issuers, as PEM.
    #[arg(long, value_name = "FILE", requires_all = ["ca", "key"])]
    cert: Option<PathBuf>,
    /// The private key of --cert, as PEM.
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// How long to wait for the connection and for the answer.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    timeout: u64,
}

/// Fails unless the answer accepts this very message.
pub(super) async fn run(format: Format, arguments: &SendArguments) -> Result<(), Failure> {
    let receiver = arguments.receiver()?;
    let control_id = values::new_control_id()?;
    let answer = Box::pin(exchange(&receiver, &message(&control_id))).await;
    let answer = answer.map_err(|error| explain(&error, &receiver, arguments))?;

    let is_own = answer.control_id == control_id.as_bytes();
    let view = SentView {
        address: receiver.address.to_string(),
        tls: receiver.tls.is_some(),
        control_id,
        code: answer.code,
        accepted: is_own && answer.is_positive(),
    };
    print(format, &view)?;
    if view.accepted {
        return Ok(());
    }

    let code = answer.code;
    let sentence = if answer.is_positive() {
        format!(
            "the answer {code} does not name this message in MSA-2; check the server's settings"
        )
    } else {
        format!(
            "a server was reached, and answered {code}; its log says why. One that takes only \
             production messages rejects this one"
        )
    };
    Err(Failure::new(Reason::CHECK_FAILED, sentence))
}

impl SendArguments {
    fn receiver(&self) -> Result<Receiver, Failure> {
        let tls = self.ca.as_deref().map(|ca| ReceiverTls {
            server_name: self.server_name.as_deref().unwrap_or(self.address.host()),
            ca: Some(ca),
            own: self.cert.as_deref().zip(self.key.as_deref()),
        });

        Ok(Receiver {
            address: self.address.clone(),
            tls: tls.map(|tls| tls.client()).transpose()?,
            timeout: Duration::from_secs(self.timeout),
        })
    }
}

/// The message in its MLLP frame.
fn message(control_id: &str) -> Vec<u8> {
    let now = values::now();
    let text = format!(
        "\x0bMSH|^~\\&|WARD-TEST||||{now}||ORU^R01^ORU_R01|{control_id}|T|2.5\r\
         PID|1||TEST-1||TEST^PATIENT\r\
         OBR|1||{control_id}|TEST^Test message^L\r\
         OBX|1|ST|TEST^Test message^L||Invented by ward test-message||||||F\r\x1c\r"
    );
    text.into_bytes()
}

async fn exchange(receiver: &Receiver, message: &[u8]) -> Result<Answer, ReplayError> {
    let mut connection = receiver.connect().await?;
    connection.send(message).await?;

    let answer = tokio::time::timeout(receiver.timeout, receive_answer(&mut connection)).await;
    let answer = answer.unwrap_or(Err(ReplayError::TimedOut(receiver.timeout)));
    if answer.is_err() && connection.has_unread_text() {
        return Err(NO_FRAME);
    }
    let answer = answer?;

    // Bytes that are unread at the end would reset the connection, which a gateway reports.
    connection.close().await;
    drop(tokio::time::timeout(CLOSE_WAIT, connection.receive(|_| None)).await);
    Ok(answer)
}

async fn receive_answer(connection: &mut Connection) -> Result<Answer, ReplayError> {
    loop {
        let frame = connection.receive(frame_length).await?;
        let answers = Message::in_frame(&frame).and_then(|it| Answer::all_in(&it));
        let answer = answers.and_then(|all| all.into_iter().next());
        let answer = answer.ok_or(NO_ACKNOWLEDGEMENT)?;

        // MLLP release 2 confirms the frame before the application answers.
        if !(answer.is_of_transport() && answer.is_positive()) {
            return Ok(answer);
        }
    }
}

/// A replay's own sentences name its options.
fn explain(error: &ReplayError, receiver: &Receiver, arguments: &SendArguments) -> Failure {
    let address = &receiver.address;
    let tls_advice = match receiver.tls {
        Some(_) if arguments.cert.is_some() => "The listener may also have refused --cert",
        Some(_) => "If the listener requires a client certificate, add --cert and --key",
        None => "If the listener expects TLS, add --ca",
    };
    let ended = |how: &str| format!("{address} {how} without an answer. {DIAGNOSE}. {tls_advice}");

    let sentence = match error {
        ReplayError::Connect { error, .. } | ReplayError::Lost(error)
            if error.kind() == ErrorKind::ConnectionReset =>
        {
            ended("reset the connection")
        }
        ReplayError::Connect { error, .. } if error.kind() == ErrorKind::ConnectionRefused => {
            format!("{address} refused the connection: nothing listens there. {LISTENERS}")
        }
        ReplayError::Connect { error, .. } => {
            format!("cannot connect to {address}: {error}. {LISTENERS}")
        }
        ReplayError::Lost(error) => ended(&format!("ended the connection ({error})")),
        ReplayError::Closed => ended("closed the connection"),
        ReplayError::NoTls(error) => format!(
            "no TLS with {address}: {error}. For a listener without TLS, leave out --ca. {DIAGNOSE}"
        ),
        ReplayError::TimedOut(wait) => format!(
            "{address} took the connection, and did not answer within {} s (--timeout): check that \
             the server speaks HL7 over MLLP",
            wait.as_secs()
        ),
        ReplayError::ForeignCertificate(_)
        | ReplayError::CertificateDates(_)
        | ReplayError::TlsAlert(_)
        | ReplayError::OwnCertificateRefused(_)
        | ReplayError::Unexpected(_)
        | ReplayError::Unreadable(_)
        | ReplayError::PartlyAnswered { .. }
        | ReplayError::NotAccepted { .. }
        | ReplayError::AnsweredAgain(_)
        | ReplayError::CallingTitle
        | ReplayError::CalledTitle
        | ReplayError::Rejected { .. }
        | ReplayError::Aborted => error.to_string(),
    };

    let reason = error.reason().map(|it| Reason::parse(it.as_str()));
    Failure::new(reason.unwrap_or(Reason::CHECK_FAILED), sentence)
}

#[derive(Serialize)]
struct SentView {
    address: String,
    tls: bool,
    /// Of the message that was sent.
    control_id: String,
    /// Of the answer, such as `AA`.
    code: &'static str,
    /// Whether the answer is positive, and names the message.
    accepted: bool,
}

impl Output for SentView {
    fn text(&self) -> String {
        let Self {
            address,
            control_id,
            code,
            ..
        } = self;
        let transport = if self.tls { " over TLS" } else { "" };
        let result = if self.accepted {
            "accepted"
        } else {
            "not accepted"
        };
        format!("sent ORU^R01 {control_id} to {address}{transport}\nanswer: {code} ({result})\n")
    }
}

const NO_ACKNOWLEDGEMENT: ReplayError = ReplayError::Unexpected("no HL7 acknowledgement");

const NO_FRAME: ReplayError = ReplayError::Unexpected(
    "no HL7 acknowledgement, but text without complete MLLP framing (0x0B before it, 0x1C 0x0D \
     after it)",
);

const LISTENERS: &str = "Check the address: `ward route list` shows where routes listen";

const DIAGNOSE: &str = "If it is a route, check that its server runs; `ward device diagnose \
                        DEVICE` names the cause";

/// How long the other end gets to close after its answer.
const CLOSE_WAIT: Duration = Duration::from_secs(1);
