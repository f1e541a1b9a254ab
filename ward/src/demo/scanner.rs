//! A scanner that stores an image by DICOM C-STORE (PS3.7, 9.1.1), and the archive system that
//! takes it, and answers a C-FIND (9.1.2) with no match. On threads of their own: the upper layer
//! of the `dicom-ul` crate is synchronous.

use std::error::Error;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use dicom_core::value::PrimitiveValue;
use dicom_core::{DataElement, Tag, VR};
use dicom_dictionary_std::{tags, uids};
use dicom_object::InMemDicomObject;
use dicom_transfer_syntax_registry::entries::IMPLICIT_VR_LITTLE_ENDIAN;
use dicom_ul::pdu::{PDataValue, PDataValueType};
use dicom_ul::{ClientAssociationOptions, Pdu, ServerAssociationOptions};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// A SOP class, and the command field of a request (PS3.7, annex E).
type Operation = (&'static str, u16);

/// Rows and columns of the image.
pub(super) const SIDE: u16 = 256;

/// The archive system: takes images, and keeps the first.
pub(super) struct Pacs {
    pub(super) address: SocketAddr,
    stored: Receiver<Outcome<Vec<u8>>>,
}

impl Pacs {
    /// Listens on a port of its own; its thread ends with the process.
    pub(super) fn start() -> std::io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let (sender, stored) = sync_channel(1);
        std::thread::Builder::new()
            .name("pacs".into())
            .spawn(move || {
                while let Ok((stream, _)) = listener.accept() {
                    // Only the step with the first image waits for one.
                    drop(sender.try_send(take(stream)));
                }
            })?;
        Ok(Self { address, stored })
    }

    /// The data set it stored.
    pub(super) fn stored(&self) -> Outcome<Vec<u8>> {
        self.stored.recv_timeout(TIMEOUT)?
    }
}

/// The pixels of a row of the image; no two rows begin alike.
pub(super) fn row(row: u16) -> impl Iterator<Item = u16> {
    (0..SIDE).map(move |column| row ^ column)
}

/// An image with this patient's name, encoded as it is sent (implicit VR, little endian).
pub(super) fn image(unique_name: &str) -> Outcome<Vec<u8>> {
    let pixels: Vec<u16> = (0..SIDE).flat_map(row).collect();
    let text = |tag, vr, value: &str| DataElement::new(tag, vr, PrimitiveValue::from(value));
    let number = |tag, value: u16| DataElement::new(tag, VR::US, PrimitiveValue::from(value));
    let image = InMemDicomObject::from_element_iter([
        text(tags::SOP_CLASS_UID, VR::UI, uids::CT_IMAGE_STORAGE),
        text(tags::SOP_INSTANCE_UID, VR::UI, INSTANCE_UID),
        text(tags::MODALITY, VR::CS, "CT"),
        text(tags::PATIENT_NAME, VR::PN, unique_name),
        text(tags::PATIENT_ID, VR::LO, "4711"),
        number(tags::SAMPLES_PER_PIXEL, 1),
        text(tags::PHOTOMETRIC_INTERPRETATION, VR::CS, "MONOCHROME2"),
        number(tags::ROWS, SIDE),
        number(tags::COLUMNS, SIDE),
        number(tags::BITS_ALLOCATED, 16),
        number(tags::BITS_STORED, 16),
        number(tags::HIGH_BIT, 15),
        number(tags::PIXEL_REPRESENTATION, 0),
        DataElement::new(tags::PIXEL_DATA, VR::OW, PrimitiveValue::U16(pixels.into())),
    ]);
    encoded(&image)
}

/// Stores `image` at the system behind `address`; returns once it was accepted.
pub(super) fn store(address: SocketAddr, own_title: &str, image: &[u8]) -> Outcome<()> {
    request(address, own_title, STORE, image)
}

/// Asks the system behind `address` for the names of all patients.
pub(super) fn find_patients(address: SocketAddr, own_title: &str) -> Outcome<()> {
    let query = InMemDicomObject::from_element_iter([
        DataElement::new(
            tags::QUERY_RETRIEVE_LEVEL,
            VR::CS,
            PrimitiveValue::from("PATIENT"),
        ),
        DataElement::new(tags::PATIENT_NAME, VR::PN, PrimitiveValue::from("*")),
    ]);
    request(address, own_title, FIND, &encoded(&query)?)
}

fn request(
    address: SocketAddr,
    own_title: &str,
    operation: Operation,
    data_set: &[u8],
) -> Outcome<()> {
    let mut association = ClientAssociationOptions::new()
        .calling_ae_title(own_title)
        .called_ae_title("PACS")
        .with_presentation_context(operation.0, vec![uids::IMPLICIT_VR_LITTLE_ENDIAN])
        .read_timeout(TIMEOUT)
        .establish(address)?;
    let context = association.presentation_contexts().first();
    let context = context.ok_or("no presentation context was accepted")?.id;
    let numbers = [
        (tags::MESSAGE_ID, 1),
        (tags::PRIORITY, 0),
        (tags::COMMAND_DATA_SET_TYPE, 1),
    ];
    let command = command_set(operation, numbers)?;
    association.send(&one(context, PDataValueType::Command, command))?;
    std::io::Write::write_all(&mut association.send_pdata(context), data_set)?;
    let Pdu::PData { data } = association.receive()? else {
        return Err("something other than a response came".into());
    };
    let response = data.first().ok_or("an empty response came")?;
    let status = number_in(&response.data, tags::STATUS)?;
    association.release()?;
    match status {
        0 => Ok(()),
        status => Err(format!("the request was refused with status {status:#06x}").into()),
    }
}

/// Takes one image or query, and answers it.
fn take(stream: TcpStream) -> Outcome<Vec<u8>> {
    let mut association = ServerAssociationOptions::new()
        .accept_any()
        .with_abstract_syntax(STORE.0)
        .with_abstract_syntax(FIND.0)
        .ae_title("PACS")
        .read_timeout(TIMEOUT)
        .establish(stream)?;
    let mut command = Vec::new();
    let mut image = Vec::new();
    loop {
        match association.receive()? {
            Pdu::PData { data } => {
                let mut last = None;
                for value in data {
                    match value.value_type {
                        PDataValueType::Command => command.extend(value.data),
                        PDataValueType::Data => {
                            image.extend(value.data);
                            last = value.is_last.then_some(value.presentation_context_id);
                        }
                    }
                }
                if let Some(context) = last {
                    let response = accepted(&command)?;
                    association.send(&one(context, PDataValueType::Command, response))?;
                }
            }
            Pdu::ReleaseRQ => {
                association.send(&Pdu::ReleaseRP)?;
                return Ok(image);
            }
            Pdu::Unknown { .. }
            | Pdu::AssociationRQ(_)
            | Pdu::AssociationAC(_)
            | Pdu::AssociationRJ(_)
            | Pdu::ReleaseRP
            | Pdu::AbortRQ { .. } => return Err("the association did not end as it should".into()),
        }
    }
}

/// The response to the command set of a request.
fn accepted(request: &[u8]) -> Outcome<Vec<u8>> {
    let field = number_in(request, tags::COMMAND_FIELD)?;
    let class = if field == FIND.1 { FIND.0 } else { STORE.0 };
    let numbers = [
        (tags::MESSAGE_ID_BEING_RESPONDED_TO, 1),
        (tags::COMMAND_DATA_SET_TYPE, 0x0101),
        (tags::STATUS, 0),
    ];
    command_set((class, field | RESPONSE), numbers)
}

fn command_set((class, field): Operation, numbers: [(Tag, u16); 3]) -> Outcome<Vec<u8>> {
    let mut uids = vec![(tags::AFFECTED_SOP_CLASS_UID, class)];
    if class == STORE.0 {
        uids.push((tags::AFFECTED_SOP_INSTANCE_UID, INSTANCE_UID));
    }
    let uids = uids
        .into_iter()
        .map(|(tag, uid)| (tag, VR::UI, PrimitiveValue::from(uid)));
    let numbers = numbers.into_iter().chain([(tags::COMMAND_FIELD, field)]);
    let numbers = numbers.map(|(tag, number)| (tag, VR::US, PrimitiveValue::from(number)));
    let elements = uids
        .chain(numbers)
        .map(|(tag, vr, value)| DataElement::new(tag, vr, value));
    encoded(&InMemDicomObject::command_from_element_iter(elements))
}

fn number_in(command: &[u8], tag: Tag) -> Outcome<u16> {
    let syntax = IMPLICIT_VR_LITTLE_ENDIAN.erased();
    let command = InMemDicomObject::read_dataset_with_ts(command, &syntax)?;
    Ok(command.element(tag)?.to_int()?)
}

fn encoded(object: &InMemDicomObject) -> Outcome<Vec<u8>> {
    let mut bytes = Vec::new();
    object.write_dataset_with_ts(&mut bytes, &IMPLICIT_VR_LITTLE_ENDIAN.erased())?;
    Ok(bytes)
}

fn one(presentation_context_id: u8, value_type: PDataValueType, data: Vec<u8>) -> Pdu {
    let value = PDataValue {
        presentation_context_id,
        value_type,
        is_last: true,
        data,
    };
    Pdu::PData { data: vec![value] }
}

const STORE: Operation = (uids::CT_IMAGE_STORAGE, 0x0001);
const FIND: Operation = (
    uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND,
    0x0020,
);
/// The bit of a command field that marks a response.
const RESPONSE: u16 = 0x8000;
/// Of the UUID-derived root, so nobody else's.
const INSTANCE_UID: &str = "2.25.268051044599311345688996422911472680001";
const TIMEOUT: Duration = Duration::from_secs(20);
