//! What the variants of enums carry.

use envelope::id::KeyId;
use envelope::secret::SecretBytes;
use kms_client::archive::{Anchor, Step};
use kms_client::model::{
    BatchResult, DataKeys, Decrypted, DeviceChange, Encrypted, EntryName, KeyChange, KeySelector,
    Mac, NewSeal, Resource, Signature, UnwrappedDataKey, WatchEventKind, WrappedDataKeys,
};

fn step_has_fields(it: &Step) {
    if let Step::Entry(value) = it {
        let _: &u64 = value;
    }
    if let Step::Damaged(value) = it {
        let _: &u64 = value;
    }
    if let Step::End(value) = it {
        let _: &u64 = value;
    }
}
fn anchor_has_fields(it: &Anchor) {
    if let Anchor::Holds(value) = it {
        let _: &u64 = value;
    }
}
fn batch_result_has_fields(it: &BatchResult) {
    if let BatchResult::Encrypted(value) = it {
        let _: &Encrypted = value;
    }
    if let BatchResult::Decrypted(value) = it {
        let _: &Decrypted = value;
    }
    if let BatchResult::DataKeys(value) = it {
        let _: &DataKeys = value;
    }
    if let BatchResult::WrappedDataKeys(value) = it {
        let _: &WrappedDataKeys = value;
    }
    if let BatchResult::DataKey(value) = it {
        let _: &UnwrappedDataKey = value;
    }
    if let BatchResult::Signature(value) = it {
        let _: &Signature = value;
    }
    if let BatchResult::Mac(value) = it {
        let _: &Mac = value;
    }
    if let BatchResult::Random(value) = it {
        let _: &SecretBytes = value;
    }
}
fn entry_name_has_fields(it: &EntryName) {
    if let EntryName::Route { device, service } = it {
        let _: &String = device;
        let _: &String = service;
    }
    if let EntryName::Service(value) = it {
        let _: &String = value;
    }
}
fn resource_has_fields(it: &Resource) {
    if let Resource::Key(value) = it {
        let _: &String = value;
    }
    if let Resource::Device(value) = it {
        let _: &String = value;
    }
    if let Resource::Service { name, protocol } = it {
        let _: &String = name;
        let _: &String = protocol;
    }
}
fn key_selector_has_fields(it: &KeySelector) {
    if let KeySelector::Id(value) = it {
        let _: &KeyId = value;
    }
    if let KeySelector::Name(value) = it {
        let _: &String = value;
    }
}
fn new_seal_has_fields(it: &NewSeal) {
    if let NewSeal::Shares { threshold, count } = it {
        let _: &u32 = threshold;
        let _: &u32 = count;
    }
    if let NewSeal::Pkcs11 { key_label } = it {
        let _: &String = key_label;
    }
}
fn watch_event_kind_has_fields(it: &WatchEventKind) {
    if let WatchEventKind::KeyChanged(value) = it {
        let _: &KeyChange = value;
    }
    if let WatchEventKind::DeviceChanged(value) = it {
        let _: &DeviceChange = value;
    }
    if let WatchEventKind::Heartbeat { through_index } = it {
        let _: &u64 = through_index;
    }
}
