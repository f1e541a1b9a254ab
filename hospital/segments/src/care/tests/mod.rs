//! The guard's decisions in a hospital without processes.

mod examples;
mod generated;
mod hospital;
mod routes;
