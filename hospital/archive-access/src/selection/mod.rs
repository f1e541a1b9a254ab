//! The objects that a query selects, by their labels. Needs no key.

pub mod handshakes;
pub mod kinds;

use archive::reader::{Archive, GapInfo, ObjectInfo, Query};
use common::error::Error;
use common::reason::Reason;
use common::text::grouped;
use common::time::parse_rfc3339;
use envelope::segment::GapCause;

use self::kinds::KindFilter;
use crate::several::{self, Origins};

/// The selected objects, the gaps among them, and what could not be read.
pub struct Selection {
    /// The device that the query names.
    pub device: Option<String>,
    pub objects: Vec<ObjectInfo>,
    pub origins: Origins,
    pub gaps: Vec<GapInfo>,
    pub damage: Vec<Error>,
    pub kinds: KindFilter,
}

impl Selection {
    pub fn read(archives: &[Archive], query: &Query) -> Result<Self, Error> {
        Self::of_devices(archives, query, |_| true)
    }

    /// Reads the archives once for any number of devices. A gap without a device may be of each.
    pub(crate) fn of_devices(
        archives: &[Archive],
        query: &Query,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<Self, Error> {
        let mut objects = Vec::new();
        let mut damage = Vec::new();
        let (mut kinds, of_any_kind) = KindFilter::split(query);
        let mut origins = Origins::default();
        for object in several::objects(archives, &of_any_kind)? {
            match object {
                Ok((origin, object)) if is_selected(&object.device) && kinds.selects(&object) => {
                    origins.insert(&object, origin);
                    objects.push(object);
                }
                Ok(_) => {}
                Err(error) if is_damage(&error) => damage.push(error),
                Err(error) => return Err(error),
            }
            if objects.len() + damage.len() > OBJECTS_MAX {
                let sentence = format!(
                    "more than {} objects are selected: name a device, or a shorter period",
                    grouped(OBJECTS_MAX as u64)
                );
                return Err(Error::invalid(sentence));
            }
        }
        // The list of objects has met the same damage.
        let gaps = several::gaps(archives, query)?.flatten().map(|it| it.1);
        let gaps = gaps.filter(|it| it.gap.device.is_empty() || is_selected(&it.gap.device));
        Ok(Self {
            device: query.device.clone(),
            kinds,
            objects,
            origins,
            gaps: gaps.collect(),
            damage,
        })
    }
}

/// Whether a part of the archive is at fault, and not the KMS or a store.
pub(crate) fn is_damage(error: &Error) -> bool {
    [Reason::Storage, Reason::OpenFailed].contains(&error.reason())
}

/// When an object's first byte passed, in milliseconds since 1970-01-01 UTC.
pub fn time_ms(object: &ObjectInfo) -> u64 {
    parse_rfc3339(&object.time).unwrap_or(0)
}

/// A label of an object; empty where it has none.
pub fn label<'a>(object: &'a ObjectInfo, name: &str) -> &'a str {
    object.label.get(name).map_or("", String::as_str)
}

/// The cause of a gap as lists and exports name it.
pub fn cause_name(cause: GapCause) -> &'static str {
    match cause {
        GapCause::QueueFull => "queue-full",
        GapCause::NoDataKey => "no-data-key",
        GapCause::Storage => "storage",
        GapCause::UncleanStop => "unclean-stop",
        GapCause::Shutdown => "shutdown",
    }
}

/// A selection is held in memory, with about a kilobyte for each object.
const OBJECTS_MAX: usize = 1_000_000;
