//! What all imports and exports of tables share: their options, the file, and the printed account.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use clap::{Args, ValueEnum};
use common::error::Error;
use inventory::day::DateOrder;
use inventory::import::Target;
use spreadsheet::write::BYTE_ORDER_MARK;
use spreadsheet::{Account, Charset, FILE_BYTES_MAX, Options};
use sys::terminal::visible_value;

use crate::error::Failure;
use crate::out_file::OutArguments;
use crate::progress;

/// How a table is read.
#[derive(Args, Debug)]
pub(crate) struct ReadArguments {
    /// The character set of a CSV file, such as windows-1250, cp850 or shift_jis [default: Unicode,
    /// or else a guess].
    #[arg(long, visible_alias = "charset", value_name = "NAME")]
    encoding: Option<Charset>,
    /// The sheet of an .xlsx file [default: the only one with such a table].
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
}

/// How the dates of a table are read.
#[derive(Args, Debug)]
pub(crate) struct DateArguments {
    /// How to read a date such as 03/04/2027 or 03.04.2027.
    ///
    /// Without it, a date with dots has the day first, unless another row contradicts that.
    #[arg(long, value_name = "ORDER", value_enum)]
    date_order: Option<Order>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    /// Day, month, year.
    Dmy,
    /// Month, day, year.
    Mdy,
}

/// How a table is written.
#[derive(Args, Debug)]
pub(crate) struct WriteArguments {
    /// When the CSV begins with a byte order mark, without which Excel garbles accents.
    #[arg(long, value_name = "WHEN", value_enum, default_value = "auto")]
    #[arg(num_args = 0..=1, default_missing_value = "always")]
    bom: Mark,
    #[command(flatten)]
    pub(crate) out: OutArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Mark {
    /// If it has accents and is written to an empty file, not to a pipe.
    Auto,
    /// Also through a pipe, such as that of ssh.
    Always,
    /// For a program that reads the file.
    Never,
}

impl ReadArguments {
    pub(crate) fn options(&self) -> Options {
        Options {
            charset: self.encoding,
            sheet: self.sheet.clone(),
        }
    }
}

impl DateArguments {
    pub(crate) fn order(&self) -> Option<DateOrder> {
        self.date_order.map(|order| match order {
            Order::Dmy => DateOrder::DayFirst,
            Order::Mdy => DateOrder::MonthFirst,
        })
    }
}

impl WriteArguments {
    pub(crate) fn print(&self, csv: &str) -> Result<(), Failure> {
        let is_marked = match self.bom {
            Mark::Auto => {
                !csv.is_ascii() && (self.out.path().is_some() || is_output_an_empty_file())
            }
            Mark::Always => true,
            Mark::Never => false,
        };
        let mark = if is_marked { BYTE_ORDER_MARK } else { "" };
        self.out.write(&format!("{mark}{csv}"))
    }
}

/// Reads a value of `--map`.
pub(crate) fn assignment(text: &str) -> Result<(String, Target), Error> {
    let (column, target) = text
        .rsplit_once('=')
        .ok_or_else(|| Error::invalid("write COLUMN=FIELD"))?;
    let target = target
        .parse::<Target>()
        .map_err(|it| Error::invalid(it.to_string()))?;
    Ok((column.trim().to_owned(), target))
}

fn is_output_an_empty_file() -> bool {
    progress::stdout_metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
}

/// Reads a file, or standard input for `-`, up to one byte beyond what a table may have.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let failed = |error| Failure::io(format!("cannot read {}", path.display()), &error);
    let _pause = progress::pause();
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(std::io::stdin())
    } else {
        Box::new(File::open(path).map_err(failed)?)
    };
    let mut bytes = Vec::new();
    source
        .take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(failed)?;
    Ok(bytes)
}

/// The lines with which an import ends, without the rows that it has listed itself.
pub(crate) fn account_text(account: &Account, is_listed: impl Fn(usize) -> bool) -> String {
    let lines = account.lines(is_listed);
    lines
        .iter()
        .map(|line| visible_value(line).to_string() + "\n")
        .collect()
}
