//! Replicas over real gRPC on loopback: killed, restarted, joined, moved.

mod catch_up;
mod cluster;
mod disk;
mod format;
mod lifecycle;
mod measure;
mod partition;
mod removal;
mod transfer;
