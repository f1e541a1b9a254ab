//! The operations (KMIP 1.4, section 4). Each takes its request's payload, and returns the items of
//! its response's payload.

mod attributes;
mod context;
mod create;
mod get;
mod lifecycle;
mod locate;
mod operation;
mod query;
mod rekey;

pub(crate) use self::context::{Context, Placeholder};
use self::operation::Operation;
use crate::failure::Failure;
use crate::message::BatchItem;
use crate::ttlv::Item;

pub(crate) async fn run(
    context: &mut Context<'_>,
    item: &BatchItem<'_>,
) -> Result<Vec<Item>, Failure> {
    // A client of a later version may ask which ones there are.
    if item.operation != Operation::DiscoverVersions as u32 {
        context.version.check()?;
    }
    let operation = Operation::of(item.operation)?;
    let payload = item.payload()?;
    let calls = &context.session.calls(operation.into());

    match operation {
        Operation::Create => create::create(context, calls, payload).await,
        Operation::Register => create::register(context, calls, payload).await,
        Operation::ReKey => rekey::rekey(context, calls, payload).await,
        Operation::Locate => locate::locate(context, calls, payload).await,
        Operation::Get => get::get(context, calls, payload).await,
        Operation::GetAttributes => attributes::get(context, calls, payload).await,
        Operation::GetAttributeList => attributes::list(context, calls, payload).await,
        Operation::AddAttribute => attributes::add(context, calls, payload).await,
        Operation::ModifyAttribute => attributes::modify(context, calls, payload).await,
        Operation::DeleteAttribute => attributes::delete(context, calls, payload).await,
        Operation::Activate => lifecycle::activate(context, calls, payload).await,
        Operation::Revoke => lifecycle::revoke(context, calls, payload).await,
        Operation::Destroy => lifecycle::destroy(context, calls, payload).await,
        Operation::Query => query::query(context, calls, payload).await,
        Operation::DiscoverVersions => query::discover_versions(calls, payload).await,
    }
}
