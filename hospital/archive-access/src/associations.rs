//! The DICOM associations that archived images were sent in. Only they have the transfer syntax of
//! an image, and they may have begun long before the selected period.

use std::collections::HashMap;

use archive::reader::{Archive, ObjectInfo};
use common::error::Error;
use envelope::id::FlowId;
use protocols::dicom::association::Association;

use crate::reading::Decryptor;
use crate::selection::{handshakes, label};
use crate::several::Origins;

/// The A-ASSOCIATE-RQ and -AC of flows.
#[derive(Default)]
pub(crate) struct Associations {
    requests: HashMap<FlowId, ObjectInfo>,
    answers: HashMap<FlowId, ObjectInfo>,
}

impl Associations {
    /// Finds those of the images among `objects`, which are of `device` where it is named.
    pub(crate) fn find(
        archive: &Archive,
        device: Option<&str>,
        objects: &[ObjectInfo],
    ) -> Result<Self, Error> {
        let images = objects.iter().filter(|object| is_image(object));
        let [requests, answers] = handshakes::find(archive, device, images, [REQUEST, ANSWER])?;
        Ok(Self { requests, answers })
    }

    /// Finds each in the archive that has its images, and adds it to `origins`.
    pub(crate) fn find_in_several(
        archives: &[Archive],
        device: Option<&str>,
        objects: &[ObjectInfo],
        origins: &mut Origins,
    ) -> Result<Self, Error> {
        let mut all = Self::default();
        for (origin, archive) in archives.iter().enumerate() {
            let images = objects
                .iter()
                .filter(|it| is_image(it) && origins.of(it) == origin);
            let [requests, answers] = handshakes::find(archive, device, images, [REQUEST, ANSWER])?;
            for object in requests.values().chain(answers.values()) {
                origins.insert(object, origin);
            }
            all.requests.extend(requests);
            all.answers.extend(answers);
        }
        Ok(all)
    }

    pub(crate) fn has(&self, flow: FlowId) -> bool {
        self.requests.contains_key(&flow) && self.answers.contains_key(&flow)
    }

    /// What was agreed in the flow of `image`, with the image's sender as the calling application.
    pub(crate) async fn agreed(
        &self,
        image: &ObjectInfo,
        decryptor: &mut Decryptor<'_>,
    ) -> Result<Option<Association>, Error> {
        let flow = &image.flow;
        let Some((request, answer)) = self.requests.get(flow).zip(self.answers.get(flow)) else {
            return Ok(None);
        };
        let mut parsed = Vec::new();
        let direction = request.direction;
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
pub(crate) fn is_image(object: &ObjectInfo) -> bool {
    object.protocol == "dicom" && label(object, "message") == "C-STORE-RQ"
}

const REQUEST: &str = "A-ASSOCIATE-RQ";
const ANSWER: &str = "A-ASSOCIATE-AC";
