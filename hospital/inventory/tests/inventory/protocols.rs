//! What a diagnosis concludes from the protocol of a conversation.

use collector_api::tls::TlsVersion;
use collector_api::v1;
use inventory::testing::{NOW_MS, conversation};
use inventory::{Diagnosis, State};
use protocols::exchange::Rejection;

use crate::diagnoses::{site, state_and_diagnosis};

/// Of a conversation that was accepted a second ago, and has these changes.
fn diagnose(change: impl FnOnce(&mut v1::Conversation, &mut v1::Answers)) -> (State, Diagnosis) {
    let mut lab = conversation("lab", 1, NOW_MS - 1_000);
    let mut answers = lab.answers.take().unwrap();
    change(&mut lab, &mut answers);
    lab.answers = Some(answers);

    let mut site = site();
    site.observed.devices[0].conversations = vec![lab];
    state_and_diagnosis(&site, &[])
}

#[test]
fn the_images_that_a_device_retrieves_are_not_its_own_deliveries() {
    for (request, waiting_since_ms, expected) in [
        ("C-GET", 0, State::Active),
        ("C-GET", NOW_MS - 1_000, State::Unconfirmed),
        ("C-FIND", 0, State::Unconfirmed),
    ] {
        let (state, found) = diagnose(|conversation, answers| {
            conversation.message_kinds = vec![request.into(), "C-STORE".into()];
            answers.delivered_ms = 0;
            answers.waiting_since_ms = waiting_since_ms;
        });
        assert_eq!(state, expected, "{found:?}");
    }
}

#[test]
fn tls_on_a_plain_route_is_named_although_the_device_has_just_got_through() {
    for (received_ms, expected) in [
        (NOW_MS - 1_000, State::Failing),
        (NOW_MS, State::Unconfirmed),
    ] {
        let (state, found) = diagnose(|conversation, answers| {
            conversation.device_tls = TlsVersion::Undecrypted.to_string();
            answers.opened_ms = NOW_MS - 500;
            answers.received_ms = received_ms;
            answers.closed = true;
        });

        assert_eq!(state, expected, "{found:?}");
        assert!(
            found.why.contains("began with a TLS handshake"),
            "{found:?}"
        );
    }
}

#[test]
fn a_server_that_does_not_know_the_sender_is_said_to_see_the_address_of_the_core() {
    for (rejection, expected) in [
        (Rejection::DicomAssociation(1, 3), true),
        (Rejection::DicomAssociation(1, 7), false),
        (Rejection::Hl7("AR"), false),
    ] {
        let (_, found) = diagnose(|conversation, answers| {
            conversation.core = "core-7".into();
            answers.rejecting = true;
            answers.rejected_ms = NOW_MS - 500;
            answers.rejection = rejection.to_string();
        });

        let advice = found.advice.to_string();
        let names_core = advice.contains("the address of the core gateway (core-7)");
        assert_eq!(names_core, expected, "{rejection}: {advice}");
    }
}
