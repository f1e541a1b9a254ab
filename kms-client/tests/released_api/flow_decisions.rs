//! What decisions about flows depend on.

use std::fmt::Debug;

use cedar_policy::Policy;
use kms_client::flow_policy::{Flow, FlowPolicies};

use crate::any;

fn are_copy_debug() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<Flow<'_>>();
}
fn are_debug() {
    fn is<T: Debug + Send + Sync>() {}
    is::<FlowPolicies>();
}
fn are_default() {
    fn is<T: Default>() {}
    is::<FlowPolicies>();
}
fn flow_policies() {
    let _: bool = any::<&FlowPolicies>().depends_on_time();
    let _: bool = any::<&FlowPolicies>().plaintext_depends_on_time();
}
fn permits_plaintext() {
    let _: bool = kms_client::flow_policy::permits_plaintext(any::<&Policy>());
}
