//! Compares images with the digests that feeds list as malicious.

use findings::Findings;
use kms_client::Client;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::output::print_note;

pub(super) async fn refuse_listed(client: &Client, sha256: String) -> Result<(), Failure> {
    let Some(listing) = listings(client, &[sha256]).await.pop() else {
        return Ok(());
    };
    let advice = "do not install it; have the manufacturer and the feed's publisher check it";
    Err(Failure::new(Reason::NOT_APPROVED, listing).and(advice))
}

pub(super) async fn warn_of_listed(client: &Client, digests: &[String]) {
    for listing in listings(client, digests).await {
        print_note(format_args!(
            "warning: {listing}; `ward firmware check` refuses it"
        ));
    }
}

/// A sentence for each digest that is listed. A repair must not wait for the collector, so its
/// absence is only a warning.
async fn listings(client: &Client, digests: &[String]) -> Vec<String> {
    let listed = match Box::pin(Findings::listed_digests(client, digests)).await {
        Ok(listed) => listed,
        Err(error) => {
            let why = error.message();
            print_note(format_args!(
                "warning: whether a feed lists an image as malicious is unknown: {why}"
            ));
            return Vec::new();
        }
    };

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
    sentences.collect()
}
