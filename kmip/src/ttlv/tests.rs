//! The codec: fixed bytes of each type, what is refused, and properties of random trees.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

fn bytes(text: &str) -> Vec<u8> {
    hex::decode(text.replace(' ', "")).unwrap()
}

fn any_value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<i32>().prop_map(Value::Integer),
        any::<i64>().prop_map(Value::LongInteger),
        vec(any::<[u8; 8]>(), 0..3).prop_map(|words| Value::BigInteger(words.concat())),
        any::<u32>().prop_map(Value::Enumeration),
        any::<bool>().prop_map(Value::Boolean),
        vec(any::<char>(), 0..12).prop_map(|text| Value::TextString(String::from_iter(text))),
        vec(any::<u8>(), 0..20).prop_map(Value::ByteString),
        any::<i64>().prop_map(Value::DateTime),
        any::<u32>().prop_map(Value::Interval),
    ];
    leaf.prop_recursive(6, 64, 5, |inner| {
        vec(with_tag(inner), 0..5).prop_map(Value::Structure)
    })
}

fn with_tag(value: impl Strategy<Value = Value>) -> impl Strategy<Value = Item> {
    (0..1_u32 << 24, value).prop_map(|(tag, value)| Item {
        tag: Tag(tag),
        value,
    })
}

#[test]
fn each_type_has_its_bytes() {
    let inner = Item::enumeration(Field::Operation, 10);
    for (value, expected) in [
        (
            Value::Structure(vec![inner]),
            "01 00000010 42005c 05 00000004 0000000a00000000",
        ),
        (Value::Integer(-2), "02 00000004 fffffffe00000000"),
        (Value::LongInteger(258), "03 00000008 0000000000000102"),
        (
            Value::BigInteger(vec![7; 8]),
            "04 00000008 0707070707070707",
        ),
        (Value::Enumeration(3), "05 00000004 0000000300000000"),
        (Value::Boolean(true), "06 00000008 0000000000000001"),
        (
            Value::TextString("é".to_owned()),
            "07 00000002 c3a9000000000000",
        ),
        (Value::ByteString(Vec::new()), "08 00000000"),
        (Value::DateTime(6), "09 00000008 0000000000000006"),
        (Value::Interval(3_600), "0a 00000004 00000e1000000000"),
    ] {
        let item = Item::new(Field::AttributeValue, value);
        assert_eq!(item.encode(), bytes(&format!("42000b {expected}")));
    }
}

#[test]
fn what_is_no_item_is_refused_with_its_cause() {
    let tag = Tag::from(Field::AttributeValue);
    for (text, expected) in [
        ("01 ffffffff", DecodeError::Truncated),
        ("01 00000004 42000b0800000000", DecodeError::Truncated),
        ("08 00000001 07", DecodeError::Truncated),
        ("08 00000000 00", DecodeError::Surplus),
        ("0b 00000000", DecodeError::UnknownType(tag)),
        (
            "02 00000008 0000000000000001",
            DecodeError::WrongLength(tag),
        ),
        (
            "04 00000001 0100000000000000",
            DecodeError::WrongLength(tag),
        ),
        ("07 00000001 ff00000000000000", DecodeError::NotUtf8(tag)),
    ] {
        let decoded = Item::decode(&bytes(&format!("42000b {text}")));
        assert_eq!(decoded, Err(expected), "{text}");
    }
}

#[test]
fn sixteen_structures_may_be_within_each_other() {
    let nested = |depth| {
        let wrap = |inner, _| Item::structure(Field::Attribute, [inner]);
        (0..depth).fold(Item::integer(Field::Offset, 1), wrap)
    };
    assert_eq!(Item::decode(&nested(16).encode()), Ok(nested(16)));
    assert_eq!(
        Item::decode(&nested(17).encode()),
        Err(DecodeError::TooDeep)
    );
}

proptest! {
    #[test]
    fn an_item_is_read_as_it_was_written_and_no_part_of_it_is(item in with_tag(any_value())) {
        let encoded = item.encode();
        prop_assert_eq!(encoded.len(), item.encoded_bytes());
        for end in 0..encoded.len() {
            prop_assert!(Item::decode(&encoded[..end]).is_err());
        }
        prop_assert_eq!(Item::decode(&encoded), Ok(item));
    }

    #[test]
    fn a_changed_byte_is_refused_or_gives_an_item_of_the_same_size(
        item in with_tag(any_value()),
        position: prop::sample::Index,
        byte: u8,
    ) {
        let mut encoded = item.encode();
        *position.get_mut(&mut encoded) = byte;

        if let Ok(changed) = Item::decode(&encoded) {
            prop_assert_eq!(changed.encoded_bytes(), encoded.len());
            prop_assert_eq!(Item::decode(&changed.encode()), Ok(changed));
        }
    }
}
