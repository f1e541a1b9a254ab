//! Holds every later version to the bytes of the released ones: of what is stored, and of what
//! nodes of different versions send to each other.
//!
//! postcard writes positions, neither names nor types. So a variant or field that changes its
//! position compiles, passes all other tests, and reads what is stored as something else.
//! `stored.hex` has one value of every variant, a line each, as the version that brought it wrote
//! it. **Its lines are never changed or removed**: what differs is fixed in the code. A new variant
//! needs a value in the list of its type here, and the line for `stored.hex` that the test then
//! prints.

mod answers;
mod authorities;
mod bindings;
mod commands;
mod documents;
mod forwarded;
mod groups;
mod kmip;
mod local_orders;
mod logins;
mod offline;
mod operator_keys;
mod paths;
mod raft;
mod records;
mod recovery;
mod register;
mod routes;
mod runs;
mod secrets;

use envelope::id::KeyId;
use serde::de::value::Error;
use serde::de::{DeserializeOwned, Error as _, Visitor};
use serde::{Deserializer, Serialize, forward_to_deserialize_any};

use crate::state::Sealed;

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/stored/stored.hex");

/// Checks one value of each variant of a type against its lines.
#[track_caller]
fn check<T: Serialize + DeserializeOwned>(name: &str, values: &[T]) {
    let file = std::fs::read_to_string(STORED).unwrap();
    let lines = file.lines().filter_map(|line| line.split_once(' '));
    let lines = lines.filter(|(of, _)| *of == name).map(|(_, bytes)| bytes);
    let stored: Vec<String> = lines.map(str::to_owned).collect();
    let written: Vec<String> = values.iter().map(write).collect();
    let but = |all: &[String], known: &[String]| {
        let rest = all.iter().filter(|line| !known.contains(line));
        rest.map(|line| format!("{name} {line}\n"))
            .collect::<String>()
    };
    let changed = but(&stored, &written);
    let new = but(&written, &stored);
    assert!(
        changed.is_empty(),
        "a variant or field changed its place or type. Stored is:\n{changed}Written is now:\n{new}"
    );
    assert!(new.is_empty(), "add these lines to stored.hex:\n{new}");
    for line in &stored {
        let bytes = hex::decode(line).unwrap();
        let (read, rest) = postcard::take_from_bytes::<T>(&bytes).unwrap();
        assert!(rest.is_empty(), "{name} {line} is not read to its end");
        assert_eq!(&write(&read), line, "{name} is read otherwise");
    }
    for (number, variant) in variants::<T>().iter().enumerate() {
        let number = hex::encode([u8::try_from(number).unwrap()]);
        let has_value = written.iter().any(|line| line.starts_with(&number));
        assert!(has_value, "{name}::{variant} needs a value here");
    }
}

fn write(value: &impl Serialize) -> String {
    hex::encode(postcard::to_vec(value).unwrap())
}

/// The names of an enum's variants in their order; none for a struct.
fn variants<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut variants: &[&str] = &[];
    // It answers no value: the names are all that is wanted.
    let _ = T::deserialize(Names(&mut variants));
    let rehearsal = cfg!(feature = "rehearse-upgrade") && variants.last() == Some(&"Rehearsal");
    &variants[..variants.len() - usize::from(rehearsal)]
}

struct Names<'a>(&'a mut &'static [&'static str]);

impl<'de> Deserializer<'de> for Names<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("not an enum"))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Error> {
        *self.0 = variants;
        Err(Error::custom("the names are enough"))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

fn key(number: u8) -> KeyId {
    KeyId::from_bytes([number; 16])
}

fn sealed(revision: u64) -> Sealed {
    Sealed {
        revision,
        record: b"sealed".to_vec(),
    }
}

fn text(text: &str) -> String {
    text.to_owned()
}
