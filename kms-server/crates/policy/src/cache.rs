//! Decisions already made under one policy set.
//!
//! A decision depends only on the request and the set, so it is valid as long as the set is in use;
//! a new set starts with an empty cache. The cache has a digest of the request, never its context.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use common::operator_role::OperatorRole;
use kms_server_state::Labels;
use ring::digest::{Context, SHA256};

use super::relevance::RelevantAttributes;
use super::request::{
    DeviceRef, PrincipalKind, Request, RequestAttributes, RequestEnvironment, Resource, app_of_key,
};
use super::{DenialReason, GatewayRole, LoginAttributes};

#[derive(Clone)]
pub(super) struct CachedDecision {
    pub(super) policies: Arc<[String]>,
    pub(super) denied: Option<DenialReason>,
}

#[derive(Default)]
pub(super) struct DecisionCache(Mutex<HashMap<Fingerprint, CachedDecision>>);

impl DecisionCache {
    pub(super) fn get(&self, request: &Fingerprint) -> Option<CachedDecision> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(request)
            .cloned()
    }

    /// Stores a decision. A full cache is cleared: that is simpler than choosing entries, and rare.
    pub(super) fn put(&self, request: Fingerprint, decided: CachedDecision) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() == DECISIONS_MAX {
            all.clear();
        }
        all.insert(request, decided);
    }
}

/// SHA-256 of every part of a request that the policies depend on, each with its length: requests
/// that differ in one have different fingerprints.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// If policies depend on the clock, a decision is valid for one second.
    pub(super) fn of(request: &Request<'_>, relevance: RelevantAttributes) -> Self {
        let mut digest = Context::new(&SHA256);
        let mut part = |bytes: &[u8]| {
            digest.update(&(bytes.len() as u64).to_be_bytes());
            digest.update(bytes);
        };
        part(kind_name(request.principal.kind).as_bytes());
        part(request.principal.id.as_bytes());
        if let PrincipalKind::Operator(roles) = request.principal.kind {
            part(&OperatorRole::ALL.map(|role| u8::from(roles.contains(role))));
        }
        login_parts(request.principal.login.as_ref(), &mut part);
        part(request.action.name().as_bytes());
        match request.resource {
            Resource::Cluster => part(b"cluster"),
            Resource::Key {
                name,
                device,
                labels,
            } => {
                part(b"key");
                optional(relevance.key.then_some(name), &mut part);
                optional(app_of_key(name), &mut part);
                device_parts(device, &mut part);
                label_parts(labels, &mut part);
            }
            Resource::Device(device) => {
                part(b"device");
                device_parts(Some(device), &mut part);
            }
        }
        attribute_parts(request.facts, relevance, &mut part);
        let RequestEnvironment { now_ms, approved } = request.circumstances;
        part(&[u8::from(approved)]);
        if relevance.clock {
            part(&(now_ms / 1_000).to_be_bytes());
        }
        Self(
            digest
                .finish()
                .as_ref()
                .try_into()
                .expect("SHA-256 has 32 bytes"),
        )
    }
}

fn attribute_parts(
    facts: RequestAttributes<'_>,
    relevance: RelevantAttributes,
    part: &mut impl FnMut(&[u8]),
) {
    match facts {
        RequestAttributes::None => part(b"none"),
        RequestAttributes::Use { encryption, count } => {
            part(b"use");
            if relevance.encryption {
                part(&encryption.encode());
            }
            part(&count.to_be_bytes());
        }
        RequestAttributes::Invite { role } => {
            part(b"invite");
            part(role.as_bytes());
        }
        RequestAttributes::Document { kind } => {
            part(b"document");
            part(kind.as_bytes());
        }
        RequestAttributes::DocumentChange {
            kind,
            change,
            one_machine,
        } => {
            part(b"document change");
            part(kind.as_bytes());
            part(change.as_bytes());
            part(&[u8::from(one_machine)]);
        }
        RequestAttributes::Secret { name, reason } => {
            part(b"secret");
            part(name.as_bytes());
            optional(reason, part);
        }
        RequestAttributes::Kmip { scope } => {
            part(b"kmip");
            part(scope.as_bytes());
        }
        RequestAttributes::Read {
            purpose,
            reason,
            plaintext,
        } => {
            part(b"read");
            part(purpose.as_bytes());
            part(reason.as_bytes());
            part(&[u8::from(plaintext)]);
        }
        RequestAttributes::Special(case) => {
            part(b"special");
            part(&[case as u8]);
        }
    }
}

/// One operator can have keys with different logins at once.
fn login_parts(login: Option<&LoginAttributes>, part: &mut impl FnMut(&[u8])) {
    let Some(login) = login else {
        return part(&[]);
    };
    part(&[login.console, login.by_link, login.listed].map(u8::from));
    part(&login.authenticated_ms.to_be_bytes());
    part(login.acr.as_bytes());
    part(&(login.amr.len() as u64).to_be_bytes());
    for method in &login.amr {
        part(method.as_bytes());
    }
}

fn device_parts(device: Option<DeviceRef<'_>>, part: &mut impl FnMut(&[u8])) {
    optional(device.map(|device| device.id), part);
    optional(device.and_then(|device| device.gateway), part);
}

fn optional(text: Option<&str>, part: &mut impl FnMut(&[u8])) {
    part(&[u8::from(text.is_some())]);
    part(text.unwrap_or_default().as_bytes());
}

fn label_parts(labels: Option<&Labels>, part: &mut impl FnMut(&[u8])) {
    let labels = labels.into_iter().flatten();
    let texts: Vec<_> = labels.flat_map(|(key, value)| [key, value]).collect();
    part(&(texts.len() as u64).to_be_bytes());
    for text in texts {
        part(text.as_bytes());
    }
}

fn kind_name(kind: PrincipalKind) -> &'static str {
    match kind {
        PrincipalKind::Node => "node",
        PrincipalKind::Gateway(None) => "gateway",
        PrincipalKind::Gateway(Some(GatewayRole::Edge)) => "gateway/edge",
        PrincipalKind::Gateway(Some(GatewayRole::Core)) => "gateway/core",
        PrincipalKind::Device => "device",
        PrincipalKind::App => "app",
        PrincipalKind::Operator(_) => "operator",
    }
}

/// Decisions in the cache; each has about 200 bytes.
const DECISIONS_MAX: usize = 65_536;

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use envelope::context::EncryptionContext;

    use super::*;
    use crate::{Action, Principal};

    const EVERYTHING: RelevantAttributes = RelevantAttributes {
        archive_reads: true,
        login: true,
        clock: true,
        key: true,
        encryption: true,
    };

    const KINDS: [PrincipalKind; 7] = [
        PrincipalKind::Node,
        PrincipalKind::Gateway(None),
        PrincipalKind::Gateway(Some(GatewayRole::Edge)),
        PrincipalKind::Gateway(Some(GatewayRole::Core)),
        PrincipalKind::Device,
        PrincipalKind::App,
        PrincipalKind::Operator(kms_server_state::OperatorRoles::ADMINISTRATOR),
    ];

    fn resources(labels: &[Labels; 2]) -> [Resource<'_>; 8] {
        let bare = DeviceRef {
            id: "m",
            gateway: None,
        };
        let spoken_for = DeviceRef {
            id: "m",
            gateway: Some(""),
        };
        [
            Resource::Cluster,
            Resource::Key {
                name: "m",
                device: None,
                labels: None,
            },
            Resource::Key {
                name: "m",
                device: None,
                labels: Some(&labels[0]),
            },
            Resource::Key {
                name: "m",
                device: None,
                labels: Some(&labels[1]),
            },
            Resource::Key {
                name: "m",
                device: Some(bare),
                labels: None,
            },
            Resource::Key {
                name: "m",
                device: Some(spoken_for),
                labels: None,
            },
            Resource::Device(bare),
            Resource::Device(spoken_for),
        ]
    }

    #[test]
    fn requests_that_differ_anywhere_have_different_fingerprints() {
        let empty = EncryptionContext::new();
        let mut context = EncryptionContext::new();
        context.insert("a", "b").unwrap();
        let facts = [
            RequestAttributes::None,
            RequestAttributes::Use {
                encryption: &empty,
                count: 1,
            },
            RequestAttributes::Use {
                encryption: &context,
                count: 1,
            },
            RequestAttributes::Use {
                encryption: &context,
                count: 2,
            },
            RequestAttributes::Invite { role: "" },
            RequestAttributes::Invite { role: "app" },
        ];
        let principals = KINDS.into_iter().flat_map(|kind| {
            ["a", "ab"].map(|id| Principal {
                login: None,
                kind,
                id: id.to_owned(),
            })
        });
        let labels = [("a", "bc"), ("ab", "c")];
        let labels = labels.map(|(key, value)| Labels::from([(key.to_owned(), value.to_owned())]));
        let moments = [(0, false), (1_000, false), (0, true)];
        let moments = moments.map(|(now_ms, approved)| RequestEnvironment { now_ms, approved });
        let mut seen = HashSet::new();
        let mut requests = 0;
        for principal in &principals.collect::<Vec<_>>() {
            for action in [Action::Encrypt, Action::Decrypt] {
                for resource in resources(&labels) {
                    for (facts, circumstances) in
                        facts.iter().flat_map(|it| moments.map(|at| (*it, at)))
                    {
                        let request = Request {
                            principal,
                            action,
                            resource,
                            facts,
                            circumstances,
                        };
                        seen.insert(Fingerprint::of(&request, EVERYTHING));
                        requests += 1;
                    }
                }
            }
        }
        assert_eq!(seen.len(), requests);
    }

    #[test]
    fn what_policies_do_not_depend_on_is_not_in_the_fingerprint() {
        let blind = RelevantAttributes {
            archive_reads: true,
            login: true,
            clock: false,
            key: false,
            encryption: false,
        };
        let at = |now_ms, name, pair: (&str, &str), relevance| {
            let mut encryption = EncryptionContext::new();
            encryption.insert(pair.0, pair.1).unwrap();
            let request = Request {
                principal: &Principal {
                    login: None,
                    kind: PrincipalKind::Operator(kms_server_state::OperatorRoles::ADMINISTRATOR),
                    id: "a".to_owned(),
                },
                action: Action::Encrypt,
                resource: Resource::key(name),
                facts: RequestAttributes::Use {
                    encryption: &encryption,
                    count: 1,
                },
                circumstances: RequestEnvironment {
                    now_ms,
                    approved: false,
                },
            };
            Fingerprint::of(&request, relevance)
        };
        let one = |relevance| at(1_000, "k", ("a", "b"), relevance);
        assert!(one(blind) == at(9_000, "other", ("c", "d"), blind));
        // The name of an application's key has the application.
        assert!(one(blind) != at(1_000, "app/a/k", ("a", "b"), blind));
        assert!(one(EVERYTHING) == at(1_999, "k", ("a", "b"), EVERYTHING));
        for other in [
            at(2_000, "k", ("a", "b"), EVERYTHING),
            at(1_000, "other", ("a", "b"), EVERYTHING),
            at(1_000, "k", ("a", "c"), EVERYTHING),
        ] {
            assert!(one(EVERYTHING) != other);
        }
    }

    #[test]
    fn the_memory_is_bounded() {
        let decisions = DecisionCache::default();
        for number in 0..=DECISIONS_MAX {
            let mut bytes = [0; 32];
            bytes[..8].copy_from_slice(&number.to_be_bytes());
            let decided = CachedDecision {
                policies: Arc::new([]),
                denied: None,
            };
            decisions.put(Fingerprint(bytes), decided);
        }
        assert_eq!(decisions.0.lock().unwrap().len(), 1);
    }
}
