//! A vendor's list of digests, such as `SHA256SUMS`, and the names under which it has them.

use common::error::Error;
use common::reason::Reason;
use ring::digest::{Algorithm, SHA256, SHA384, SHA512};

use crate::image_file::ImageFile;

/// The digests outside of comments, which may name a withdrawn image.
pub(super) struct Checksums(Vec<Checksum>);

struct Checksum {
    hash: &'static Algorithm,
    /// In lower-case hex.
    digest: String,
    /// The text that has the name of its file, or empty.
    description: String,
}

impl Checksums {
    pub(super) fn parse(text: &str) -> Self {
        let lines = text.trim_start_matches(BYTE_ORDER_MARK).lines();
        let lines: Vec<_> = lines
            .map(str::trim)
            .filter(|it| !it.starts_with('#'))
            .collect();

        let mut all = Vec::new();
        for (position, line) in lines.iter().enumerate() {
            for term in terms(line) {
                if let Some(hash) = hash_of(term) {
                    all.push(Checksum {
                        hash,
                        digest: term.to_ascii_lowercase(),
                        description: description(&lines, position, term),
                    });
                }
            }
        }
        Self(all)
    }

    /// Whether it may have the file with this SHA-256 under another hash only.
    pub(super) fn needs_file(&self, sha256: &str) -> bool {
        !self.has(sha256) && self.0.iter().any(|it| *it.hash != SHA256)
    }

    /// Refuses a file that it lacks, or under whose name it has another one.
    pub(super) fn check(&self, sha256: &str, file: Option<&ImageFile>) -> Result<(), Error> {
        let Some(file) = file else {
            return self.has(sha256).then_some(()).ok_or_else(unlisted);
        };

        let name = file.name();
        let own = self.of_file(file)?;
        let is_name_listed = self.0.iter().any(|it| it.names(&name));
        if is_name_listed && !own.iter().any(|it| it.names(&name)) {
            return Err(own[0].misnamed(&name));
        }
        Ok(())
    }

    /// Refuses a file unless it has it under its name: one list has the images of many models.
    pub(super) fn require_name(&self, file: &ImageFile) -> Result<(), Error> {
        let name = file.name();
        let own = self.of_file(file)?;
        let is_bare_digest = matches!(&self.0[..], [only] if only.description.is_empty());
        if is_bare_digest || own.iter().any(|it| it.names(&name)) {
            return Ok(());
        }
        Err(own[0].misnamed(&name))
    }

    fn has(&self, digest: &str) -> bool {
        self.0.iter().any(|it| it.digest == digest)
    }

    /// Those of this file; at least one.
    fn of_file(&self, file: &ImageFile) -> Result<Vec<&Checksum>, Error> {
        for hash in [&SHA256, &SHA384, &SHA512] {
            if !self.0.iter().any(|it| it.hash == hash) {
                continue;
            }
            let digest = file.digest(hash)?;
            if self.has(&digest) {
                return Ok(self.0.iter().filter(|it| it.digest == digest).collect());
            }
        }
        Err(unlisted())
    }
}

impl Checksum {
    /// Whether it has this whole name, in any folder. Case is ignored, as it is on USB sticks.
    fn names(&self, name: &str) -> bool {
        let text = self.description.to_lowercase();
        let name = name.to_lowercase();
        let continues = |letter: char| letter.is_alphanumeric() || "._-+~".contains(letter);

        let mut starts = text.match_indices(name.as_str()).map(|(start, _)| start);
        starts.any(|start| {
            let after = &text[start + name.len()..];
            let is_folder = after.starts_with(['/', '\\']);
            !text[..start].ends_with(continues) && !after.starts_with(continues) && !is_folder
        })
    }

    fn misnamed(&self, name: &str) -> Error {
        let message = match self.description.as_str() {
            "" => "Ward cannot tell under which name the signed list has this digest; compare it \
                   yourself, and approve the image with --sha256 and --evidence"
                .to_owned(),
            listed => format!(
                "the signed list has the digest of this file for {listed:?}, and not for {name:?}; \
                 it may be the image of another model or version, so download it again under the \
                 vendor's name"
            ),
        };
        Error::new(Reason::VerifyFailed, message)
    }
}

/// The text of a list in UTF-8, or in UTF-16 as PowerShell writes it, with its byte order mark.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for any other file.
pub fn decode_checksums(file: &[u8]) -> Result<String, Error> {
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units = file.chunks(2).map(|pair| pair.try_into().ok().map(unit));
        String::from_utf16(&units.collect::<Option<Vec<_>>>()?).ok()
    };
    let text = match file {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8(file.to_vec()).ok(),
    };
    text.ok_or_else(|| Error::invalid("--checksums is no text in UTF-8 or UTF-16"))
}

/// Every file that [`decode_checksums`] reads as this text. The vendor has signed one of them.
pub(super) fn encodings(text: &str) -> Vec<Vec<u8>> {
    let mut files = vec![text.as_bytes().to_vec()];
    if text.starts_with(BYTE_ORDER_MARK) {
        files.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        files.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
    }
    files
}

/// The rest of the digest's line. If that has only labels, the line after it as PowerShell writes
/// it, or the one before it as certutil does.
fn description(lines: &[&str], position: usize, digest: &str) -> String {
    let rest = lines[position].replace(digest, "");
    let is_label = |term: &str| LABELS.iter().any(|it| it.eq_ignore_ascii_case(term));
    if !terms(&rest).all(is_label) {
        return rest.trim().to_owned();
    }

    let after = lines.get(position + 1).filter(|it| it.starts_with("Path"));
    let before = lines[..position]
        .last()
        .filter(|it| it.contains(" hash of "));
    after.or(before).copied().unwrap_or_default().to_owned()
}

fn terms(line: &str) -> impl Iterator<Item = &str> {
    let parts = line.split(|letter: char| !letter.is_alphanumeric());
    parts.filter(|term| !term.is_empty())
}

/// The hash whose digests are written like this term.
fn hash_of(term: &str) -> Option<&'static Algorithm> {
    let length = hex::decode(term).ok()?.len();
    [&SHA256, &SHA384, &SHA512]
        .into_iter()
        .find(|hash| hash.output_len() == length)
}

fn unlisted() -> Error {
    let message = "no line of the checksums, except perhaps a comment, has the digest of this \
                   file: the list is of other files or of another hash than SHA-256, SHA-384 or \
                   SHA-512, or the file is changed or truncated";
    Error::new(Reason::VerifyFailed, message)
}

const BYTE_ORDER_MARK: char = '\u{feff}';
/// What stands next to a digest without being a name.
const LABELS: [&str; 4] = ["Hash", "SHA256", "SHA384", "SHA512"];

#[cfg(test)]
mod tests {
    use super::*;

    /// In `list`, `@` stands for a digest, and `%` for the same in capitals.
    fn parse(list: &str) -> Vec<Checksum> {
        let list = list.replace('@', &"ab".repeat(32));
        Checksums::parse(&list.replace('%', &"AB".repeat(32))).0
    }

    #[test]
    fn a_digest_counts_for_its_whole_name() {
        for list in [
            "00  a.bin\r\n% *b.bin\r\n",
            "SHA256 (b.bin) = @\n",
            "SHA2-256(b.bin)= @\n",
            "b.bin @\n",
            "\u{feff}@  ./a.bin/B.BIN\n",
            "\r\nAlgorithm : SHA256\r\nHash      : %\r\nPath      : C:/b.bin\r\n",
            "SHA256 hash of b.bin:\r\n@\r\nSHA256 hash of a.bin:\r\n",
        ] {
            let checksum = parse(list).remove(0);
            assert_eq!(checksum.digest, "ab".repeat(32));
            let named = ["b.bin", "a.bin", "b", "bin"].map(|name| checksum.names(name));
            assert_eq!(named, [true, false, false, false], "{list}");
        }
    }

    #[test]
    fn a_digest_counts_as_a_whole_term_outside_comments() {
        assert!(parse("\u{feff}# @\n@c  c.bin\n0@\n # @\n").is_empty());
    }
}
