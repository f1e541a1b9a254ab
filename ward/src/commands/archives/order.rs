//! The order of `ward archive list`. Any other than the archive's needs all objects in memory.

use std::cmp::Ordering;

use archive::reader::ObjectInfo;
use archive_access::several::Found;
use clap::{Args, ValueEnum};
use common::error::Error;

#[derive(Args, Debug)]
pub(super) struct OrderArguments {
    /// Sort by this [default: the order in which they were archived].
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<SortKey>,
    /// List the last one first.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SortKey {
    Time,
    Device,
    Protocol,
    Message,
    #[value(alias = "size")]
    Bytes,
}

/// An object that waits for its turn. As a map, its labels would double its size.
struct Held {
    origin: usize,
    object: ObjectInfo,
    labels: Box<[(&'static str, String)]>,
}

type Listed<'a> = Box<dyn Iterator<Item = Found<ObjectInfo>> + 'a>;

/// One for each KiB of memory, of which they take about half.
pub(super) fn objects_max() -> u64 {
    sys::memory::available().map_or(u64::MAX, |bytes| bytes / 1024)
}

impl OrderArguments {
    /// Damage is reported after the objects. More than `objects_max` are not sorted, but refused.
    pub(super) fn apply<'a>(
        &self,
        objects: impl Iterator<Item = Found<ObjectInfo>> + 'a,
        objects_max: u64,
    ) -> Result<Listed<'a>, Error> {
        if self.sort.is_none() && !self.reverse {
            return Ok(Box::new(objects));
        }
        let mut held = Vec::new();
        let mut damage = None;
        for found in objects {
            match found {
                Ok(_) if held.len() as u64 >= objects_max => return Err(too_many(objects_max)),
                Ok((origin, object)) => held.push(Box::new(Held::new(origin, object))),
                Err(error) => damage = Some(error),
            }
        }
        if let Some(key) = self.sort {
            held.sort_by(|one, other| key.compare(one, other));
        }
        if self.reverse {
            held.reverse();
        }
        let objects = held.into_iter().map(|it| Ok(it.release()));
        Ok(Box::new(objects.chain(damage.map(Err))))
    }
}

fn too_many(objects_max: u64) -> Error {
    Error::invalid(format!(
        "this host has memory to sort {objects_max} objects, and more are selected: select fewer \
         with --device, --from or --to, or leave out --sort and --reverse"
    ))
}

impl SortKey {
    fn compare(self, one: &Held, other: &Held) -> Ordering {
        match self {
            Self::Time => one.object.time.cmp(&other.object.time),
            Self::Device => one.object.device.cmp(&other.object.device),
            Self::Protocol => one.object.protocol.cmp(&other.object.protocol),
            Self::Message => one.message().cmp(&other.message()),
            Self::Bytes => one.object.bytes.cmp(&other.object.bytes),
        }
    }
}

impl Held {
    fn new(origin: usize, mut object: ObjectInfo) -> Self {
        let mut labels = Vec::with_capacity(object.label.len());
        labels.extend(std::mem::take(&mut object.label));
        Self {
            origin,
            object,
            labels: labels.into(),
        }
    }

    fn message(&self) -> Option<&String> {
        let label = self.labels.iter().find(|(name, _)| *name == "message");
        label.map(|(_, value)| value)
    }

    fn release(mut self) -> (usize, ObjectInfo) {
        self.object.label.extend(self.labels);
        (self.origin, self.object)
    }
}

#[cfg(test)]
mod tests {
    use archive::reader::{Archive, Filter};

    use super::*;

    fn objects() -> Vec<ObjectInfo> {
        let released = "../cluster-tests/released/741cdddd/site/core/archive";
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(released);
        let list = Archive::open(&folder).unwrap().list(Filter::default());
        list.unwrap().map(Result::unwrap).collect()
    }

    fn ordered(reverse: bool, objects_max: usize) -> Result<Vec<ObjectInfo>, Error> {
        let order = OrderArguments {
            sort: None,
            reverse,
        };
        let found = objects().into_iter().map(|it| Ok((0, it)));
        let list = order.apply(found, objects_max as u64)?;
        list.map(|found| Ok(found?.1)).collect()
    }

    #[test]
    fn only_a_list_that_is_held_in_memory_has_a_limit() {
        let mut all = objects();
        assert!(all.iter().any(|it| !it.label.is_empty()));
        assert_eq!(ordered(false, 0).unwrap(), all);
        all.reverse();
        assert_eq!(ordered(true, all.len()).unwrap(), all);
        let refusal = ordered(true, all.len() - 1).unwrap_err();
        assert!(refusal.message().contains("select fewer"), "{refusal}");
    }
}
