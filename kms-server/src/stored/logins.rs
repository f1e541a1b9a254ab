//! Values of single sign-on.

use common::login::LoginKind;

use super::text;
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::LoginProvider,
        RecordId::Person(text("ada")),
        RecordId::PersonLink(text("ada")),
        RecordId::ConsoleLinks(text("ada")),
    ]
}

pub(super) fn records() -> Vec<Record> {
    vec![
        Record::LoginProvider(Box::new(ProviderRecord {
            settings: settings(),
            revision: 2,
            listed_by: [(text("ada"), vec![text("by")])].into(),
        })),
        Record::ConsoleLinks(vec![ConsoleLink {
            secret_sha256: [2; 32],
            expires_ms: 5,
            lifetime_ms: 6,
            session: Some(session(LoginKind::Console, SessionState::Active)),
        }]),
        Record::PersonLink(Box::new(PersonLink {
            directory_id: text("t/o"),
            subjects: vec![(LoginKind::Console, text("subject"))],
            is_id_older: true,
        })),
        Record::Person(Box::new(PersonRecord {
            operator: text("ada"),
            issuer: text("issuer"),
            subject: text("subject"),
            groups: vec![text("group")],
            roles: OperatorRoles::ADMINISTRATOR,
            token_issued_ms: 1,
            sessions: vec![
                session(LoginKind::Tool, SessionState::LoggedOut),
                session(LoginKind::Console, SessionState::Withdrawn),
            ],
            console_requests: vec![[2; 16]],
        })),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let settings = settings();
    vec![
        Command::SetLoginProvider(Box::new(SetLoginProvider {
            settings,
            expected_revision: Some(1),
        })),
        Command::DeleteLoginProvider(DeleteLoginProvider),
        Command::Login(Box::new(login())),
        Command::LinkedLogin(Box::new(LinkedLogin {
            login: login(),
            directory_id: text("t/o"),
        })),
        Command::CreateConsoleLink(CreateConsoleLink {
            operator: text("ada"),
            spki_sha256: [1; 32],
            secret_sha256: [2; 32],
            expires_ms: 5,
            lifetime_ms: 6,
        }),
        Command::UseConsoleLink(UseConsoleLink {
            secret_sha256: [2; 32],
            spki_sha256: [1; 32],
            agreed_ms: 7,
        }),
        Command::RevokeConsoleLinks(RevokeConsoleLinks {
            operator: text("ada"),
        }),
        Command::Logout(Logout {
            operator: text("ada"),
            spki_sha256: [1; 32],
        }),
    ]
}

pub(super) fn login() -> Login {
    Login {
        provider_revision: 1,
        subject: text("subject"),
        account: text("ada"),
        groups: vec![text("group")],
        token_issued_ms: 2,
        has_nonce: true,
        session: session(LoginKind::Tool, SessionState::Active),
    }
}

fn settings() -> LoginProvider {
    LoginProvider {
        issuer: text("issuer"),
        tool_client_id: text("tool"),
        console_client_id: text("console"),
        ca_pem: text("ca"),
        scopes: vec![text("scope")],
        groups_claim: text("claim"),
        groups: [(text("group"), OperatorRoles::ADMINISTRATOR)].into(),
        subjects: [(text("subject"), text("ada"))].into(),
        lifetime_ms: 1,
        require_nonce: true,
    }
}

fn session(kind: LoginKind, state: SessionState) -> Session {
    Session {
        spki_sha256: [1; 32],
        kind,
        amr: vec![text("otp")],
        acr: text("acr"),
        authenticated_ms: 3,
        ends_ms: 4,
        state,
    }
}

pub(super) const REFUSALS: &[Refusal] = &[
    Refusal::LoginUsed,
    Refusal::LoginNameTaken,
    Refusal::PeopleFull,
    Refusal::ApproverUnlisted,
    Refusal::TwoConsoles,
    Refusal::RolesFromGroups,
    Refusal::RevokedListed,
    Refusal::LoginUnlinked,
];
