//! Finds the objects with which flows began, maybe long before the selected period. Only they have
//! the version of MQTT, and the transfer syntaxes of DICOM.

use std::collections::{HashMap, HashSet};

use archive::reader::{Archive, ObjectInfo, Query};
use common::error::Error;
use envelope::id::FlowId;
use protocols::mqtt::packet::Version;

use super::{is_damage, label};
use crate::several::Listed;
use crate::tallies::Tallies;

/// For each flow of the latest chunks, its objects of `N` kinds, as far as they are archived.
#[derive(Default)]
pub(crate) struct Handshakes<const N: usize>(HashMap<FlowId, [Option<Listed>; N]>);

impl<const N: usize> Handshakes<N> {
    /// Finds those in the flows of `objects`, and may forget those of other flows.
    pub(crate) fn load<'a>(
        &mut self,
        archives: &[Archive],
        objects: impl Iterator<Item = &'a ObjectInfo>,
        kinds: [&str; N],
    ) -> Result<(), Error> {
        if self.0.len() > FLOWS_MAX {
            self.0.clear();
        }
        let mut flows = HashSet::new();
        let mut tallies = Tallies::default();
        for object in objects.filter(|it| !self.0.contains_key(&it.flow)) {
            flows.insert(object.flow);
            tallies.add_object(object);
        }
        let Some((first_ms, last_ms)) = tallies.period() else {
            return Ok(());
        };
        for flow in &flows {
            self.0.insert(*flow, kinds.map(|_| None));
        }

        let mut query = Query::default();
        query.device = tallies.only_device().map(str::to_owned);
        query.messages = kinds.map(str::to_owned).into();
        let mut end_ms = last_ms + ANSWER_DELAY_MS;
        for back_ms in STEPS_BACK_MS {
            let start_ms = first_ms.saturating_sub(back_ms);
            query.period = Some(start_ms..std::mem::replace(&mut end_ms, start_ms));
            self.search(archives, &query)?;
            if flows.iter().flat_map(|it| &self.0[it]).all(Option::is_some) {
                break;
            }
        }
        Ok(())
    }

    /// In the order of the kinds.
    pub(crate) fn of(&self, flow: FlowId) -> Option<&[Option<Listed>; N]> {
        self.0.get(&flow)
    }

    fn search(&mut self, archives: &[Archive], query: &Query) -> Result<(), Error> {
        for (origin, archive) in archives.iter().enumerate() {
            for object in archive.query(query.clone())? {
                let object = match object {
                    // A damaged object is one that is not found.
                    Err(error) if is_damage(&error) => continue,
                    object => object?,
                };
                let message = label(&object, "message");
                if object.complete
                    && let Some(kind) = query.messages.iter().position(|it| it == message)
                    && let Some(found) = self.0.get_mut(&object.flow)
                {
                    found[kind] = Some((origin, object));
                }
            }
        }
        Ok(())
    }
}

/// The versions of MQTT in flows. CONNECT, which has a password, is not decrypted.
#[derive(Default)]
pub struct MqttVersions(Handshakes<1>);

impl MqttVersions {
    /// Finds those of a chunk, and may forget others.
    pub fn load(&mut self, archives: &[Archive], chunk: &[Listed]) -> Result<(), Error> {
        let objects = chunk.iter().map(|(_, object)| object);
        let published = objects.filter(|it| label(it, "message") == "PUBLISH");
        self.0.load(archives, published, ["CONNACK"])
    }

    pub fn of(&self, flow: FlowId) -> Option<Version> {
        let (_, connack) = self.0.of(flow)?[0].as_ref()?;
        Some(Version::of_connack(connack.bytes))
    }
}

/// So many flows of earlier chunks are remembered: a lasting one is not searched for each chunk.
const FLOWS_MAX: usize = 8_192;

/// A client of MQTT may publish before its broker has answered.
const ANSWER_DELAY_MS: u64 = 60_000;

/// An hour, a week, ever: most flows last seconds.
const STEPS_BACK_MS: [u64; 3] = [3_600_000, 7 * 86_400_000, u64::MAX];
