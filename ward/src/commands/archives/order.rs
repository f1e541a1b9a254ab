//! The order of `ward archive list`.

use archive::reader::ObjectInfo;
use archive_access::selection::label;
use archive_access::spill::Sorter;
use clap::{Args, ValueEnum};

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

impl OrderArguments {
    pub(super) fn is_as_archived(&self) -> bool {
        self.sort.is_none() && !self.reverse
    }

    pub(super) fn sorter(&self) -> Sorter {
        Sorter::new(self.reverse)
    }

    /// The bytes by which an object is sorted.
    pub(super) fn key(&self, object: &ObjectInfo) -> Vec<u8> {
        match self.sort {
            None => Vec::new(),
            Some(SortKey::Time) => object.time_ms().to_be_bytes().into(),
            Some(SortKey::Device) => object.device.as_str().into(),
            Some(SortKey::Protocol) => object.protocol.as_str().into(),
            Some(SortKey::Message) => label(object, "message").into(),
            Some(SortKey::Bytes) => object.bytes.to_be_bytes().into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use archive::reader::{Archive, Filter};

    use super::*;

    #[test]
    fn sizes_are_sorted_as_numbers() {
        let released = "../cluster-tests/released/741cdddd/site/core/archive";
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(released);
        let list = Archive::open(&folder).unwrap().list(Filter::default());
        let mut object = list.unwrap().next().unwrap().unwrap();
        let order = OrderArguments {
            sort: Some(SortKey::Bytes),
            reverse: true,
        };

        let mut sorter = order.sorter();
        for bytes in [256, 9, 1_000] {
            object.bytes = bytes;
            sorter.push(order.key(&object), bytes.to_string()).unwrap();
        }
        let sorted = Vec::from_iter(sorter.finish().map(Result::unwrap));
        assert_eq!(sorted, ["1000", "256", "9"]);
    }
}
