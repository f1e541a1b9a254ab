//! What the report says, for readers who know neither Ward nor security.
//!
//! A finding is a "weakness", an advisory a "warning", a patch an "update". Each section names the
//! time that it describes.

mod chart;
mod decisions;
mod exposure;
mod phrases;
mod safeguards;
mod scope;
mod summary;
mod weaknesses;

use self::phrases::{day, excerpt};
use super::figures::Report;
use crate::document::Document;
use crate::limits::NAME_CHARS_MAX;

impl Report {
    #[must_use]
    pub fn document(&self) -> Document {
        let board = match &*self.organization {
            "" => "the hospital's board".to_owned(),
            name => format!("the board of {}", excerpt(name, NAME_CHARS_MAX)),
        };
        let so_far = if self.is_past() { "" } else { " so far" };
        let sections = [
            Some(summary::requests(self)),
            exposure::groups(self),
            exposure::trend(self),
            Some(weaknesses::section(self)),
            Some(decisions::section(self)),
            safeguards::section(self),
            Some(scope::section(self)),
        ];
        let title = "Cyber security of medical devices".to_owned();
        let month = self.month.format("%B %Y");
        let subtitle = format!("Report to {board} for {month}{so_far}");
        Document {
            full_title: format!("{title}: {subtitle}"),
            title,
            subtitle,
            summary: summary::conclusion(self),
            sections: sections.into_iter().flatten().collect(),
            footer: format!(
                "Made on {} by Ward, the software that protects and monitors the network \
                 connections of these devices.",
                day(self.created_ms)
            ),
        }
    }
}
