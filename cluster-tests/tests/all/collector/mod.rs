//! The collector of a real `ward up`, with simulated gateways that report over gRPC.

mod access;
mod facts;
mod hospital;
mod numbering;
mod siem;
mod silent;
mod site;
mod space;
mod sqlite;
