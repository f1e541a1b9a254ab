//! Incarnations of identities, and peers that are refused.

use std::convert::Infallible;

use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::{FormerIncarnations, IdentityDir, Incarnation, Lineage, NodeId, Role};
use kms_client::tls::{CoalescingStream, ExpectedPeer, RefusedPeer};
use rustls_pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::any;

fn node_id_is_made_of(number: u64) -> NodeId {
    NodeId(number)
}
fn incarnation_is_made_of(role: Role, id: String, number: u32) -> Incarnation {
    Incarnation { role, id, number }
}
fn coalescing_stream<S: AsyncRead + AsyncWrite + Unpin + Send>() {
    fn is_stream<T: AsyncRead + AsyncWrite + Unpin + Send>() {}
    is_stream::<CoalescingStream<S>>();
}
async fn verbs() {
    let _: Infallible = any::<&Client>().renewal_loop().await;
    let _: &FormerIncarnations = any::<&Client>().former_incarnations();
}
fn node_id() {
    let _: bool = any::<NodeId>().may_succeed(any::<NodeId>());
}
fn identity_dir() {
    let _: Result<(), Error> = any::<&IdentityDir>().forget();
}
fn former_incarnations() {
    any::<&FormerIncarnations>();
    let _: bool = any::<&FormerIncarnations>().refuse(any::<&Incarnation>());
    let _: () = any::<&FormerIncarnations>().replace(any::<Vec<Incarnation>>());
    let _: bool = any::<&FormerIncarnations>().refuses(any::<&Lineage>());
    let _: u64 = any::<&FormerIncarnations>().changes();
    let _: Vec<Incarnation> = any::<&FormerIncarnations>().all();
}
fn lineage() {
    any::<&Lineage>();
    let _: Result<Lineage, Error> = Lineage::read(any::<&CertificateDer<'_>>());
    let _: &[Incarnation] = any::<&Lineage>().incarnations();
    let _: Option<&Incarnation> = any::<&Lineage>().gateway();
}
fn expected_peer() {
    let _: ExpectedPeer = any::<ExpectedPeer>().with_node_or_successor(any::<NodeId>());
    let _: ExpectedPeer = any::<ExpectedPeer>().but_none_of(any::<&FormerIncarnations>());
    let _: &FormerIncarnations = any::<&ExpectedPeer>().former();
}
fn refused_peer() {
    any::<&RefusedPeer>();
}
fn peer_lineage() {
    let _: Result<Lineage, Error> =
        kms_client::tls::peer_lineage(any::<Option<&[CertificateDer<'_>]>>());
}
