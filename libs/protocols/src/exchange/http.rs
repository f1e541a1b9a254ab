//! The method of each request, and the status of each response (RFC 9112).

use super::event::{Awaited, Exchange, Grammar};
use super::rejection::Rejection;
use crate::cursor::Step;
use crate::http::head::Head;
use crate::http::{Body, HeadFinder};

#[derive(Default)]
pub(super) struct Http {
    messages: HeadFinder,
}

impl Grammar for Http {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        self.messages.step(bytes, |head| match Head::parse(head)? {
            Head::Request { method, body } => {
                if let Some(name) = method.name() {
                    exchange.kind(name);
                }
                exchange.request(match method.name() {
                    Some("HEAD") => Awaited::Head,
                    Some("GET" | "OPTIONS") => Awaited::Probe,
                    _ => Awaited::Answer,
                });
                body
            }
            Head::Response { status, body } => response(status, body, exchange),
        })
    }
}

/// Returns the body that really follows.
fn response(status: u16, body: Option<Body>, exchange: &mut Exchange<'_>) -> Option<Body> {
    let is_empty = *exchange.awaited == Awaited::Head || matches!(status, ..200 | 204 | 304);
    let purpose = exchange.purpose();
    match status {
        101 | 200..300 | 304 => exchange.accept(purpose),
        400.. => exchange.reject(purpose, Rejection::Http(status)),
        300.. => exchange.answer_without_result(purpose),
        _ => {}
    }
    match status {
        // Another protocol follows.
        101 => None,
        _ if is_empty => Some(Body::Length(0)),
        _ => body,
    }
}
