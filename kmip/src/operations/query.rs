//! Query and Discover Versions. Clients test their server with these, so both ask the cluster.

use strum::VariantArray;

use super::context::Context;
use super::operation::Operation;
use crate::failure::Failure;
use crate::fields::Fields;
use crate::managed::KINDS;
use crate::message::Version;
use crate::object::object_type;
use crate::session::Calls;
use crate::ttlv::{Field, Item};

/// For other functions there is nothing to list.
pub(super) async fn query(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let functions: Vec<u32> = payload
        .only(&[Field::QueryFunction])?
        .all(Field::QueryFunction)?;
    calls.admit().await?;

    let mut items = Vec::new();
    if functions.contains(&OPERATIONS) {
        let is_known = |operation: &&Operation| {
            **operation != Operation::DiscoverVersions || context.version >= Version::v1(1)
        };
        let operations = Operation::VARIANTS.iter().filter(is_known);
        items.extend(operations.map(|it| Item::enumeration(Field::Operation, *it as u32)));
    }
    if functions.contains(&OBJECTS) {
        let types = KINDS.map(|(kind, _)| object_type(kind));
        items.extend(types.map(|it| Item::enumeration(Field::ObjectType, it)));
    }
    if functions.contains(&SERVER_INFORMATION) {
        items.push(Item::text(Field::VendorIdentification, "Ward"));
        items.push(Item::structure(Field::ServerInformation, []));
    }
    Ok(items)
}

pub(super) async fn discover_versions(
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let offered = payload
        .only(&[Field::ProtocolVersion])?
        .all(Field::ProtocolVersion)?;
    let offered = offered.into_iter().map(Version::read);
    let offered = offered.collect::<Result<Vec<_>, _>>()?;
    calls.admit().await?;

    let supported = Version::SUPPORTED.into_iter();
    let shared = supported.filter(|version| offered.is_empty() || offered.contains(version));
    Ok(shared.map(Version::item).collect())
}

const OPERATIONS: u32 = 1;
const OBJECTS: u32 = 2;
const SERVER_INFORMATION: u32 = 3;
