//! The gateway pair as its users see it: plain TCP in at the edge, mutual TLS between, plain TCP
//! out at the core. One binary, one file a subject.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod authority;
mod basics;
mod bytes;
mod capture;
mod claims;
mod cluster_routes;
mod contain;
mod cores;
mod crowds;
mod dicom;
mod endings;
mod enforce;
mod handed;
mod hold;
mod leases;
mod life_support;
mod local_tls;
mod loops;
mod memory;
mod orders;
mod origin;
mod outcomes;
mod pair;
mod pauses;
mod plain;
mod process;
mod refusals;
mod relay;
mod reload;
mod reports;
mod restore;
mod resume;
mod reuse;
mod reverse;
mod shared;
mod site;
mod threads;
mod udp;
mod upgrade;
mod urgent;
