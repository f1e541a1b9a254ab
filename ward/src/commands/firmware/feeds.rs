//! Compares images with the digests that feeds list as malicious.

use common::error::Error;
use findings::Findings;
use kms_client::Client;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::output::print_note;

/// Fails also if the feeds cannot be read, unless `waiver` has a reason to do without them: an
/// urgent repair must not wait for the collector. Returns that reason if it was needed.
pub(super) async fn refuse_listed(
    client: &Client,
    sha256: String,
    waiver: Option<&str>,
) -> Result<Option<String>, Failure> {
    let mut listed = match listings(client, &[sha256]).await {
        Ok(listed) => listed,
        Err(error) => {
            let Some(reason) = waiver.filter(|it| !it.trim().is_empty()) else {
                let advice = "if the installation cannot wait, add --without-feeds REASON";
                return Err(Failure::from(error).of(UNKNOWN).and(advice));
            };
            return Ok(Some(reason.to_owned()));
        }
    };

    let Some(listing) = listed.pop() else {
        return Ok(None);
    };
    let advice = "do not install it; have the manufacturer and the feed's publisher check it";
    Err(Failure::new(Reason::NOT_APPROVED, listing).and(advice))
}

pub(super) async fn warn_of_listed(client: &Client, digests: &[String]) {
    match listings(client, digests).await {
        Ok(listed) => {
            for listing in listed {
                print_note(format_args!(
                    "warning: {listing}; `ward firmware check` refuses it"
                ));
            }
        }
        Err(error) => print_note(format_args!("warning: {UNKNOWN}: {}", error.message())),
    }
}

/// A sentence for each digest that is listed.
async fn listings(client: &Client, digests: &[String]) -> Result<Vec<String>, Error> {
    let listed = Box::pin(Findings::listed_digests(client, digests)).await?;
    let sentences = listed.iter().map(|indicator| {
        let mut sentence = format!(
            "an indicator of the feed {} lists the image {:.12}",
            indicator.feed, indicator.value
        );
        if !indicator.title.is_empty() {
            sentence += &format!(" ({})", indicator.title);
        }
        visible_value(&sentence).into_owned()
    });
    Ok(sentences.collect())
}

const UNKNOWN: &str = "whether a feed lists an image as malicious is unknown";
