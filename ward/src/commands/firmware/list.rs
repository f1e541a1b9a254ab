//! `ward firmware list`, `show` and `remove`.

use clap::Args;
use common::document::DocumentKind;
use common::text::{counted, nearest, size};
use firmware::{Approved, Basis, DeviceFirmware, ImageView, KeyView};
use inventory::{Row, Snapshot, same_model};
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::notices::print_notices;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;
use crate::time::local;

/// Which image, key or device.
#[derive(Args, Debug)]
pub(crate) struct ShowArguments {
    /// An id of `ward firmware list`, or its beginning.
    #[arg(required_unless_present = "device")]
    id: Option<String>,
    /// Show whether this device's version is approved, and the images of its model.
    #[arg(long, value_name = "ID", conflicts_with = "id")]
    device: Option<String>,
}

/// Which image or key.
#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    /// An id of `ward firmware list`, or its beginning.
    id: String,
}

#[derive(Serialize)]
struct List {
    images: Vec<ImageView>,
    keys: Vec<KeyView>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Found {
    Image(ImageView),
    Key(KeyView),
}

#[derive(Serialize)]
struct Removed {
    removed: Found,
}

pub(super) fn list(format: Format, approved: &Approved) -> Result<(), Failure> {
    let images = approved.images();
    let keys = approved.keys();
    print(format, &List { images, keys })
}

pub(super) async fn show(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: ShowArguments,
) -> Result<(), Failure> {
    let Some(id) = arguments.device else {
        return print(format, &find(approved, &arguments.id.unwrap_or_default())?);
    };
    let snapshot = Snapshot::load(client).await?;
    print_notices(&snapshot.notices, format);
    print(format, &approved.of_device(device(&snapshot, &id)?))
}

pub(super) async fn remove(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: RemoveArguments,
) -> Result<(), Failure> {
    let removed = find(approved, &arguments.id)?;
    let (id, revision) = removed.document();
    client
        .delete_document(DocumentKind::Firmware, id, revision)
        .await?;
    if let Found::Image(image) = &removed {
        let others = approved.images().into_iter().filter(|it| it.id != image.id);
        let others: Vec<_> = others.flat_map(|it| it.models).collect();
        for model in &image.models {
            if !others.iter().any(|other| same_model(other, model)) {
                print_note(format_args!(
                    "warning: no other image names {}; devices of a model without images get no \
                     finding, so add its good version with --baseline",
                    visible_value(model)
                ));
            }
        }
    }
    if let Found::Key(key) = &removed {
        for other in approved
            .keys()
            .iter()
            .filter(|it| it.sha256 == key.sha256 && it.id != key.id)
        {
            print_note(format_args!(
                "warning: the same key is still trusted as {}",
                other.id
            ));
        }
    }
    print(format, &Removed { removed })
}

pub(super) fn device<'a>(snapshot: &'a Snapshot, id: &str) -> Result<&'a Row, Failure> {
    snapshot
        .row(id)
        .filter(|row| row.is_enrolled())
        .ok_or_else(|| {
            let reason = common::reason::Reason::DeviceNotFound.as_str();
            let failure = Failure::new(Reason::parse(reason), format!("there is no device {id}"));
            match nearest(id, snapshot.rows.iter().map(|row| row.id.as_str())) {
                Some(meant) => failure.and(format!("did you mean {meant}?")),
                None => failure,
            }
        })
}

fn find(approved: &Approved, typed: &str) -> Result<Found, Failure> {
    let images = approved.images().into_iter().map(Found::Image);
    let all = images.chain(approved.keys().into_iter().map(Found::Key));
    let typed = typed.to_ascii_lowercase();
    let mut found = all.filter(|it| it.document().0.starts_with(&typed));
    let sentence = match (found.next(), found.next()) {
        (Some(only), None) if typed.len() >= ID_LETTERS_MIN => return Ok(only),
        (Some(_), _) => "write more of the id, as `ward firmware list` shows it",
        (None, _) => "no image or key has this id; `ward firmware list` shows them",
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

impl Found {
    /// Its name and revision.
    fn document(&self) -> (&str, u64) {
        match self {
            Self::Image(image) => (image.id.as_str(), image.revision),
            Self::Key(key) => (key.id.as_str(), key.revision),
        }
    }
}

fn image_table(images: &[ImageView]) -> String {
    let mut table = Table::new(&["ID", "MODELS", "VERSION", "BASIS"]);
    for image in images {
        let id = if image.basis == Basis::Baseline {
            image.id.clone()
        } else {
            format!("{:.12}", image.id)
        };
        table.row([
            id,
            image.models.join(", "),
            image.version.clone(),
            image.why.clone(),
        ]);
    }
    table.text()
}

impl Output for List {
    fn text(&self) -> String {
        let images = if self.images.is_empty() {
            "no image is approved; `ward firmware add` approves one\n".to_owned()
        } else {
            image_table(&self.images)
        };
        if self.keys.is_empty() {
            return images + "no key is trusted; `ward firmware trust` adds a vendor's\n";
        }
        let mut keys = Table::new(&["ID", "VENDOR", "ALGORITHM", "IMAGES"]);
        for key in &self.keys {
            let algorithm = key.algorithm.to_owned();
            let signed = key.images.to_string();
            keys.row([key.id.clone(), key.vendor.clone(), algorithm, signed]);
        }
        format!("{images}\n{}", keys.text())
    }
}

impl Output for Found {
    fn text(&self) -> String {
        let (what, detail, author, written_ms) = match self {
            Self::Image(image) => {
                let what = match image.size_bytes {
                    0 => image.title(),
                    bytes => format!("{}, {}", image.title(), size(bytes)),
                };
                (what, image.why.clone(), &image.author, image.written_ms)
            }
            Self::Key(key) => {
                let kind = if key.is_authority { "CA key" } else { "key" };
                let what = format!("{} {kind} of {}", key.algorithm, key.vendor);
                (
                    what,
                    format!("SHA-256 {}", key.sha256),
                    &key.author,
                    key.written_ms,
                )
            }
        };
        let id = self.document().0;
        let time = local(written_ms);
        let what = visible_value(&what);
        let detail = visible_value(&detail);
        format!("{id}\n  {what}\n  {detail}\n  added by operator {author}, {time}\n")
    }
}

impl Output for Removed {
    fn text(&self) -> String {
        let what = match &self.removed {
            Found::Image(image) => format!("{} is withdrawn", image.title()),
            Found::Key(key) => {
                let images = counted(key.images as u64, "image");
                format!(
                    "the key of {} is removed, which withdraws {images}",
                    key.vendor
                )
            }
        };
        format!(
            "{}; copies on media and web servers are not deleted\n",
            visible_value(&what)
        )
    }
}

impl Output for DeviceFirmware {
    fn text(&self) -> String {
        let state = match self.is_approved {
            Some(true) => "approved",
            Some(false) => "not approved",
            None => "unknown",
        };
        let text = format!(
            "{}: {state}; {}\n",
            self.device_id,
            visible_value(&self.why)
        );
        if self.images.is_empty() {
            return text;
        }
        text + &image_table(&self.images)
    }
}

const ID_LETTERS_MIN: usize = 6;
