//! The files that `ward report` and `ward case report` write: their formats, by option or by name.

use std::path::{Path, PathBuf};

use reports::Document;

use crate::error::Failure;
use crate::output::print_note;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum FileFormat {
    Pdf,
    Html,
}

impl FileFormat {
    /// Warns if the format cannot show all of the text.
    pub(crate) fn bytes(self, document: &Document) -> Vec<u8> {
        if self == Self::Pdf && document.pdf_lacks_characters() {
            print_note(
                "warning: the PDF has ? for characters that its font lacks, which may be of a \
                 name; --out FILE.html shows them",
            );
        }

        match self {
            Self::Pdf => document.pdf(),
            Self::Html => document.html().into_bytes(),
        }
    }

    fn of(path: &Path) -> Self {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        if extension == "html" || extension == "htm" {
            Self::Html
        } else {
            Self::Pdf
        }
    }
}

/// Refuses a name that promises another format than the file would have.
pub(crate) fn conflict(out: Option<&Path>, format: Option<FileFormat>) -> Option<String> {
    let path = out.filter(|_| format.is_none())?;
    let is_known =
        path.extension()?.eq_ignore_ascii_case("pdf") || FileFormat::of(path) == FileFormat::Html;
    (!is_known).then(|| {
        "a report is PDF or HTML: end the name in .pdf or .html, or give --format".to_owned()
    })
}

/// The files to write, from the values of `--out`, `--html` and `--pdf`, and of `--format`.
pub(crate) fn files(
    [out, html, pdf]: [Option<PathBuf>; 3],
    format: Option<FileFormat>,
) -> Vec<(PathBuf, FileFormat)> {
    let files = [
        (out, format),
        (html, Some(FileFormat::Html)),
        (pdf, Some(FileFormat::Pdf)),
    ];
    let given = files.into_iter().filter_map(|(path, format)| {
        let path = path?;
        let format = format.unwrap_or_else(|| FileFormat::of(&path));
        Some((path, format))
    });
    given.collect()
}

/// Only its owner can read the file.
pub(crate) fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let written = sys::private_file::write(path, bytes);
    written.map_err(|error| Failure::io(format_args!("cannot write {}", path.display()), &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_file_gives_its_format() {
        assert_eq!(FileFormat::of(Path::new("board.HTML")), FileFormat::Html);
        assert_eq!(FileFormat::of(Path::new("html.pdf")), FileFormat::Pdf);
    }
}
