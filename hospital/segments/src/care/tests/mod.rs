//! The guard's decisions in a hospital without processes.

mod conflicts;
mod examples;
mod generated;
mod hospital;
mod routes;
