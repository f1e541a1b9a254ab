//! Activate, Revoke and Destroy. None of them makes a key unreadable for good.

use common::kmip::ObjectState;

use super::context::{Context, id_item};
use crate::attribute_rules::{
    ACTIVATION_DATE, COMPROMISE_DATE, COMPROMISE_OCCURRENCE_DATE, DEACTIVATION_DATE, INITIAL_DATE,
    REVOCATION_REASON,
};
use crate::failure::{Failure, Refusal, ResultReason};
use crate::fields::{DateTime, Fields, read};
use crate::message::now_s;
use crate::object::Object;
use crate::session::Calls;
use crate::ttlv::{Field, Item, Value};

pub(super) async fn activate(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier])?;

    let change = |object: &mut Object| {
        if object.state != ObjectState::PreActive {
            return Err(not_in_this_state("activated", object));
        }
        object.set_state(ObjectState::Active);
        object.set(ACTIVATION_DATE, Value::DateTime(now_s()));
        Ok(())
    };
    let (id, ()) = calls.update(&context.id(payload)?, change).await?;
    Ok(vec![id_item(id)])
}

pub(super) async fn revoke(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[
        Field::UniqueIdentifier,
        Field::RevocationReason,
        Field::CompromiseOccurrenceDate,
    ])?;
    let reason = payload.item(Field::RevocationReason)?;
    let code: u32 = read::<Fields<'_>>(reason)?.required(Field::RevocationReasonCode)?;
    let occurred: Option<DateTime> = payload.optional(Field::CompromiseOccurrenceDate)?;
    let occurred_s = occurred.map(|DateTime(seconds)| seconds);

    let change = |object: &mut Object| {
        let now = Value::DateTime(now_s());

        if COMPROMISES.contains(&code) && object.state != ObjectState::Compromised {
            let occurred_s = occurred_s.or(object.date(INITIAL_DATE)).unwrap_or_default();
            object.set_state(ObjectState::Compromised);
            object.set(COMPROMISE_DATE, now);
            object.set(COMPROMISE_OCCURRENCE_DATE, Value::DateTime(occurred_s));
        } else if object.state == ObjectState::Active {
            object.set_state(ObjectState::Deactivated);
            object.set(DEACTIVATION_DATE, now);
        } else {
            return Err(not_in_this_state("revoked for this reason", object));
        }

        object.set(REVOCATION_REASON, reason.value.clone());
        Ok(())
    };
    let (id, ()) = calls.update(&context.id(payload)?, change).await?;
    Ok(vec![id_item(id)])
}

/// The cluster only hides the object, and checks its state again.
pub(super) async fn destroy(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier])?;
    let object = calls.read(&context.id(payload)?).await?;
    if object.state == ObjectState::Active {
        return Err(not_in_this_state("destroyed", &object).into());
    }

    calls.destroy(object.id).await?;
    Ok(vec![id_item(object.id)])
}

fn not_in_this_state(change: &str, object: &Object) -> Refusal {
    let state: &str = object.state.into();
    ResultReason::PermissionDenied.because(format!("the object is {state}, and cannot be {change}"))
}

/// The Revocation Reason Codes Key Compromise and CA Compromise.
const COMPROMISES: [u32; 2] = [2, 3];
