//! Segments of format 2 with their side-cars and indexes. `python/segment_vectors.py` made them,
//! since nothing can choose the nonces of this crate, not even a test.

use std::collections::HashMap;

use serde_json::{Value, json};

use super::{bytes, key_in};
use crate::secret::SecretVec;
use crate::segment::{
    IndexBuilder, Item, RunOpener, SEGMENT_HEADER_BYTES, SegmentHeader, SideCar, SideCarAppender,
};
use crate::tests::run_fixture::items;

fn vectors() -> [Value; 2] {
    let text = include_str!("../../../vectors/segment.json");
    let mut stored: Value = serde_json::from_str(text).unwrap();
    serde_json::from_value(stored["vectors"].take()).unwrap()
}

#[test]
fn segments_side_cars_and_indexes_are_written_as_they_are_frozen() {
    for vector in vectors() {
        let segment = bytes(&vector, "segment");
        let (header, entries) = segment.split_first_chunk().unwrap();
        let (header, format) = SegmentHeader::parse_any(header).unwrap();
        let mut written = header.encode_as(format).to_vec();
        let mut builder = IndexBuilder::with_format(&header, format, None);
        for item in items(entries) {
            let offset = written.len();
            item.append(format, &mut written);
            builder.item(offset as u64, &written[offset..], &item);
        }
        assert_eq!(written, segment);

        let (summary, index) = builder.finish(segment.len() as u64);
        assert_eq!(summary.root.to_vec(), bytes(&vector, "root"));
        assert_eq!(index.unwrap(), bytes(&vector, "index"));

        let file = bytes(&vector, "side_car");
        let side_car = SideCar::decode(&file).unwrap();
        assert_eq!(SideCarAppender::new(&side_car).1, file);
    }
}

#[test]
fn the_frozen_records_open() {
    for vector in vectors() {
        let data_key = key_in(&vector, "data_key");
        let side_car = SideCar::decode(&bytes(&vector, "side_car")).unwrap();
        let segment = bytes(&vector, "segment");
        let mut runs = HashMap::new();
        let mut opened = Vec::new();
        for item in items(&segment[SEGMENT_HEADER_BYTES..]) {
            match item {
                Item::Entry(_) => {}
                Item::Run(run) => {
                    let wrapped = side_car.find(&run.data_key_id).unwrap();
                    let opener = RunOpener::new(&data_key, &wrapped.context, &run).unwrap();
                    runs.insert(run.slot, (run, opener));
                }
                Item::Record(record) => {
                    let (run, opener) = &runs[&record.slot];
                    let mut plaintext = SecretVec::new();
                    opener.open(&record, &mut plaintext).unwrap();
                    opened.push(json!({
                        "object_id": run.object_id(record.number).to_string(),
                        "flow": record.fields.flow.to_string(),
                        "offset": record.fields.offset,
                        "at_ms": record.fields.at_ms,
                        "complete": record.fields.complete,
                        "plaintext": hex::encode(plaintext.expose()),
                    }));
                }
            }
        }
        assert_eq!(Value::from(opened), vector["records"]);
    }
}
