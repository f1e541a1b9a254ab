//! The DICOM associations that archived images were sent in. Only they have the transfer syntax of
//! an image, and they may have begun long before the selected period.

use archive::reader::{Archive, ObjectInfo};
use common::error::Error;
use envelope::id::FlowId;
use protocols::dicom::association::Association;

use crate::reading::Decryptor;
use crate::selection::handshakes::Handshakes;
use crate::selection::label;
use crate::several::Listed;

/// The A-ASSOCIATE-RQ and -AC of flows.
#[derive(Default)]
pub(crate) struct Associations(Handshakes<2>);

impl Associations {
    /// Finds those of the images in a chunk, and may forget others.
    pub(crate) fn load(&mut self, archives: &[Archive], chunk: &[Listed]) -> Result<(), Error> {
        let objects = chunk.iter().map(|(_, object)| object);
        let images = objects.filter(|object| is_image(object));
        self.0.load(archives, images, [REQUEST, ANSWER])
    }

    /// The request and the answer, if both are archived.
    pub(crate) fn of(&self, flow: FlowId) -> Option<[&Listed; 2]> {
        let [request, answer] = self.0.of(flow)?;
        Some([request.as_ref()?, answer.as_ref()?])
    }

    /// What was agreed in the flow of `image`, with the image's sender as the calling application.
    pub(crate) async fn agreed(
        &self,
        image: &ObjectInfo,
        decryptor: &mut Decryptor<'_>,
    ) -> Result<Option<Association>, Error> {
        let Some([request, answer]) = self.of(image.flow) else {
            return Ok(None);
        };
        let mut parsed = Vec::new();
        let direction = request.1.direction;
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
