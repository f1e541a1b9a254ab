//! Reads a report as a stream. Only the results stay in memory, and never the output of a check,
//! which has banners, accounts and passwords.

mod draft;
mod format;
mod greenbone;
mod input;
mod nessus;
mod qualys;
mod qualys_columns;
#[cfg(test)]
mod tests;
mod times;
mod xml;

use std::io::BufRead;

use collector_api::limits::SCAN_RESULTS_MAX;
use common::error::Error;

use self::draft::Draft;
pub use self::draft::Report;
pub use self::format::Format;
pub use self::input::too_large;
use self::input::{Input, Stop};
pub use self::times::Clock;
use self::xml::{Element, Xml};
use crate::limits::REPORTS_MAX;

/// Returns the reports of a file in UTF-8: one, unless files were joined. Of a file that is cut off
/// or damaged, the readable part is returned, and the rest is refused in [`Report::omitted`].
///
/// # Errors
/// `INVALID_ARGUMENT` for a file above a limit, or with entities of its own.
pub fn read(format: Format, input: impl BufRead, clock: &Clock) -> Result<Vec<Report>, Error> {
    let input = Input::new(input);
    let mut reports = Reports::default();
    match format {
        Format::Xml => read_xml(Xml::new(input), clock, &mut reports)?,
        Format::Csv { separator } => qualys::read(input, separator, clock, &mut reports)?,
    }
    Ok(reports.all)
}

/// The reports of one file, which share its limits.
#[derive(Default)]
struct Reports {
    all: Vec<Report>,
    results: usize,
}

impl Reports {
    fn push(&mut self, report: Report) -> Result<(), Error> {
        let hosts = report.request.hosts.iter();
        self.results += hosts.map(|host| host.results.len()).sum::<usize>();
        if self.all.len() == REPORTS_MAX || self.results > SCAN_RESULTS_MAX {
            return Err(Error::invalid(
                "the file joins too many reports: import them as separate files",
            ));
        }
        self.all.push(report);
        Ok(())
    }

    /// Refuses the rest of the file.
    fn stop(&mut self, line: u64, stop: Stop) -> Result<(), Error> {
        let reason = stop.into_reason()?;
        match self.all.last_mut() {
            Some(report) => report.refuse(line, reason),
            None => return Err(Error::invalid(format!("line {line}: {reason}"))),
        }
        Ok(())
    }
}

fn read_xml(mut xml: Xml<impl BufRead>, clock: &Clock, reports: &mut Reports) -> Result<(), Error> {
    loop {
        let root = match xml.child() {
            Ok(Some(root)) => root,
            Ok(None) => return Ok(()),
            Err(stop) => return reports.stop(xml.line(), stop),
        };

        let (draft, ending) = read_root(&mut xml, &root, clock)?;
        reports.push(draft.finish(clock))?;
        if let Err(stop) = ending {
            return reports.stop(xml.line(), stop);
        }
    }
}

fn read_root(
    xml: &mut Xml<impl BufRead>,
    root: &Element,
    clock: &Clock,
) -> Result<(Draft, Result<(), Stop>), Error> {
    match root.name() {
        nessus::ROOT => Ok(nessus::read(xml, clock)),
        name if greenbone::ROOTS.contains(&name) => Ok(greenbone::read(xml, root, clock)),
        _ => Err(Error::invalid(format!(
            "line {}: another kind of file follows the report; import them as separate files",
            root.line
        ))),
    }
}
