//! The DICOM associations that archived images were sent in. Only they have the transfer syntax of
//! an image, and they may have begun long before the selected period.

use std::collections::{HashMap, HashSet};

use archive::reader::{Archive, ObjectInfo, Query};
use envelope::id::FlowId;
use protocols::dicom::association::Association;

use super::reading::Decryptor;
use super::selection::{label, time_ms};
use crate::error::Failure;

/// The A-ASSOCIATE-RQ and -AC of flows.
#[derive(Default)]
pub(super) struct Associations {
    requests: HashMap<FlowId, ObjectInfo>,
    answers: HashMap<FlowId, ObjectInfo>,
}

impl Associations {
    /// Finds those of the images among `objects`, which are of `device` where it is named.
    pub(super) fn find(
        archive: &Archive,
        device: Option<&str>,
        objects: &[ObjectInfo],
    ) -> Result<Self, Failure> {
        let mut found = Self::default();
        let images = objects.iter().filter(|object| is_image(object));
        let flows: HashSet<_> = images.clone().map(|image| image.flow).collect();
        let times = images.map(time_ms);
        let Some((first_ms, last_ms)) = times.clone().min().zip(times.max()) else {
            return Ok(found);
        };
        let mut query = Query::default();
        query.device = device.map(str::to_owned);
        query.messages = vec![REQUEST.to_owned(), ANSWER.to_owned()];
        let mut end_ms = last_ms + 1;
        for back_ms in STEPS_BACK_MS {
            let start_ms = first_ms.saturating_sub(back_ms);
            query.period = Some(start_ms..std::mem::replace(&mut end_ms, start_ms));
            // A damaged association is one that is not found.
            for object in archive.query(query.clone())?.flatten() {
                let of_kind = match label(&object, "message") {
                    REQUEST => &mut found.requests,
                    _ => &mut found.answers,
                };
                if object.complete && flows.contains(&object.flow) {
                    of_kind.insert(object.flow, object);
                }
            }
            if flows.iter().all(|flow| found.has(*flow)) {
                break;
            }
        }
        Ok(found)
    }

    pub(super) fn has(&self, flow: FlowId) -> bool {
        self.requests.contains_key(&flow) && self.answers.contains_key(&flow)
    }

    /// What was agreed in the flow of `image`, with the image's sender as the calling application.
    pub(super) async fn agreed(
        &self,
        image: &ObjectInfo,
        decryptor: &mut Decryptor<'_>,
    ) -> Result<Option<Association>, Failure> {
        let flow = &image.flow;
        let Some((request, answer)) = self.requests.get(flow).zip(self.answers.get(flow)) else {
            return Ok(None);
        };
        let (mut parsed, direction) = (Vec::new(), request.direction);
        for object in [request, answer] {
            let (bytes, opened) = decryptor.decrypt(object).await;
            opened?;
            parsed.extend(Association::parse(&bytes));
        }
        let Ok([request, answer]) = <[_; 2]>::try_from(parsed) else {
            return Ok(None);
        };
        let mut agreed = request.agreed(&answer);
        // As in a C-GET, where the acceptor sends the images.
        if direction != image.direction {
            std::mem::swap(&mut agreed.called, &mut agreed.calling);
        }
        Ok(Some(agreed))
    }
}

/// Whether an object is a C-STORE-RQ: an image, or another instance such as a report.
pub(super) fn is_image(object: &ObjectInfo) -> bool {
    object.protocol == "dicom" && label(object, "message") == "C-STORE-RQ"
}

const REQUEST: &str = "A-ASSOCIATE-RQ";
const ANSWER: &str = "A-ASSOCIATE-AC";

/// An hour, a week, ever: most associations last seconds.
const STEPS_BACK_MS: [u64; 3] = [3_600_000, 7 * 86_400_000, u64::MAX];
