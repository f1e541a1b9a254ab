//! Reads what tables of nftables have counted (linux/netfilter/nf_tables.h). A table is named as
//! in a script, such as `inet ward_core`.

use std::collections::BTreeMap;
use std::io;

use super::message::{Attributes, Message, text_attribute};
use super::socket::Socket;

/// An element of a set, with its counter.
pub(crate) struct Element {
    pub(crate) set: String,
    /// In network byte order. Each part of a concatenation is padded to four bytes.
    pub(crate) key: Vec<u8>,
    pub(crate) packets: u64,
    /// What remains of its timeout.
    pub(crate) expires_in_ms: Option<u64>,
}

/// The packets of each named counter. A missing table has none.
pub(crate) fn counters(table: &str) -> io::Result<BTreeMap<String, u64>> {
    let counters = Socket::netfilter()?.dump(NFT_MSG_GETOBJ, &request(table)?, |message| {
        let object = message.attributes(HEADER_BYTES);
        let is_counter = object.array(NFTA_OBJ_TYPE) == Some(NFT_OBJECT_COUNTER.to_be_bytes());
        let name = object.text(NFTA_NAME).filter(|_| is_counter)?;
        Some((name.to_owned(), packets(&object.nested(NFTA_OBJ_DATA))?))
    })?;
    Ok(counters.into_iter().collect())
}

/// The elements that have a counter, of all named sets.
pub(crate) fn counted_elements(table: &str) -> io::Result<Vec<Element>> {
    let mut socket = Socket::netfilter()?;
    let of_table = request(table)?;
    let sets = socket.dump(NFT_MSG_GETSET, &of_table, |message| {
        let set = message.attributes(HEADER_BYTES);
        let flags = set.array(NFTA_SET_FLAGS).map_or(0, u32::from_be_bytes);
        let name = set.text(NFTA_NAME)?;
        (flags & NFT_SET_ANONYMOUS == 0).then(|| name.to_owned())
    })?;

    let mut elements = Vec::new();
    for set in sets {
        let of_set = [of_table.clone(), text_attribute(NFTA_NAME, &set)].concat();
        let lists = socket.dump(NFT_MSG_GETSETELEM, &of_set, |message| {
            let list = message.attributes(HEADER_BYTES).nested(NFTA_SET_ELEMENTS);
            let counted = list.filter_map(|(_, bytes)| element(&set, &Attributes(bytes)));
            Some(Vec::from_iter(counted))
        })?;
        elements.extend(lists.into_iter().flatten());
    }
    Ok(elements)
}

/// A number that each transaction increments, on any table.
pub(crate) fn generation() -> io::Result<u32> {
    Socket::netfilter()?.get(NFT_MSG_GETGEN, &[0; HEADER_BYTES], |message| {
        let id = message.attributes(HEADER_BYTES).array(NFTA_GEN_ID);
        id.map(u32::from_be_bytes)
    })
}

/// The table that a message is about, if it may be one of Ward.
pub(super) fn table_of(message: Message<'_>) -> Option<String> {
    let number = message.body.first()?;
    let (family, _) = FAMILIES.iter().find(|(_, known)| known == number)?;
    let name = message.attributes(HEADER_BYTES).text(NFTA_TABLE)?;
    name.starts_with("ward").then(|| format!("{family} {name}"))
}

pub(super) fn request(table: &str) -> io::Result<Vec<u8>> {
    let (family, name) = table.split_once(' ').unwrap_or_default();
    let known = FAMILIES.into_iter().find(|(known, _)| *known == family);
    let (_, number) = known.ok_or(io::ErrorKind::InvalidInput)?;
    Ok([vec![number, 0, 0, 0], text_attribute(NFTA_TABLE, name)].concat())
}

fn element(set: &str, attributes: &Attributes<'_>) -> Option<Element> {
    let key = attributes.nested(NFTA_SET_ELEM_KEY).get(NFTA_DATA_VALUE)?;
    let counter = attributes.nested(NFTA_SET_ELEM_EXPR).nested(NFTA_EXPR_DATA);
    Some(Element {
        set: set.to_owned(),
        key: key.to_vec(),
        packets: packets(&counter)?,
        expires_in_ms: attributes
            .array(NFTA_SET_ELEM_EXPIRATION)
            .map(u64::from_be_bytes),
    })
}

fn packets(counter: &Attributes<'_>) -> Option<u64> {
    counter.array(NFTA_COUNTER_PACKETS).map(u64::from_be_bytes)
}

/// Of every message of netfilter: family, version and resource.
pub(crate) const HEADER_BYTES: usize = 4;
const FAMILIES: [(&str, u8); 2] = [("inet", 1), ("bridge", 7)];

// Message types include their subsystem.
const NFT_MSG_GETSET: u16 = 0xa0a;
const NFT_MSG_GETSETELEM: u16 = 0xa0d;
const NFT_MSG_GETGEN: u16 = 0xa10;
const NFT_MSG_GETOBJ: u16 = 0xa13;
// These two have the same numbers for sets, their elements and counters.
const NFTA_TABLE: u16 = 1;
const NFTA_NAME: u16 = 2;
const NFTA_GEN_ID: u16 = 1;
const NFTA_OBJ_TYPE: u16 = 3;
const NFTA_OBJ_DATA: u16 = 4;
const NFTA_SET_FLAGS: u16 = 3;
const NFTA_SET_ELEMENTS: u16 = 3;
const NFTA_SET_ELEM_KEY: u16 = 1;
const NFTA_SET_ELEM_EXPIRATION: u16 = 5;
const NFTA_SET_ELEM_EXPR: u16 = 7;
const NFTA_DATA_VALUE: u16 = 1;
const NFTA_EXPR_DATA: u16 = 2;
const NFTA_COUNTER_PACKETS: u16 = 2;
const NFT_OBJECT_COUNTER: u32 = 1;
const NFT_SET_ANONYMOUS: u32 = 1;
