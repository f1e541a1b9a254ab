//! Unpacks a file of any size, converts it to UTF-8, and divides it into the parts of an import.

use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};

use encoding_rs::{Decoder, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use flate2::read::MultiGzDecoder;

pub(crate) struct Parts {
    pub(crate) charset: &'static Encoding,
    pub(crate) is_gzip: bool,
    /// Whether the compressed data has ended too early.
    pub(crate) is_cut_off: bool,
    /// The line feeds in the parts so far.
    pub(crate) lines: u64,
    input: BufReader<Box<dyn Read>>,
    /// A log's latest `#fields` line.
    header: Vec<u8>,
}

pub(crate) struct Part {
    pub(crate) content: Vec<u8>,
    pub(crate) line_offset: u64,
    pub(crate) is_last: bool,
}

impl Parts {
    pub(crate) fn open(input: Box<dyn Read>) -> io::Result<Self> {
        let (mut head, mut input) = peek(input)?;
        let is_gzip = head == [0x1f, 0x8b];
        if is_gzip {
            (head, input) = peek(Box::new(MultiGzDecoder::new(input)))?;
        }
        let charset = match head[..] {
            [0xff, 0xfe] | [1..=0x7f, 0] => UTF_16LE,
            [0xfe, 0xff] | [0, 1..=0x7f] => UTF_16BE,
            _ => UTF_8,
        };
        if charset != UTF_8 {
            input = Box::new(Transcoder {
                input: BufReader::new(input),
                decoder: charset.new_decoder(),
                text: Cursor::default(),
            });
        }
        let input = BufReader::new(input);
        Ok(Self {
            charset,
            is_gzip,
            is_cut_off: false,
            lines: 0,
            input,
            header: Vec::new(),
        })
    }

    /// The first bytes, which are still read after this.
    pub(crate) fn head(&mut self, bytes: u64) -> String {
        let mut head = Vec::new();
        let read = self.input.by_ref().take(bytes).read_to_end(&mut head);
        let text = String::from_utf8_lossy(&head).into_owned();

        // An error, such as that of gzip that is cut off, belongs after the bytes.
        let rest: Box<dyn Read> = match read {
            Ok(_) => Box::new(std::mem::replace(
                &mut self.input,
                BufReader::new(Box::new(io::empty())),
            )),
            Err(error) => Box::new(Failing(Some(error))),
        };
        self.input = BufReader::new(Box::new(Cursor::new(head).chain(rest)));
        text
    }

    /// All of the file as valid UTF-8, for a reader that needs no parts.
    pub(crate) fn into_text(self) -> impl BufRead {
        BufReader::new(Transcoder {
            input: self.input,
            decoder: UTF_8.new_decoder_with_bom_removal(),
            text: Cursor::default(),
        })
    }

    /// Reads about `bytes`, to the end of a line. A log's `#fields` line is repeated in each part.
    pub(crate) fn read(&mut self, bytes: u64) -> io::Result<Part> {
        let mut content = self.header.clone();
        let line_offset = self.lines.saturating_sub(u64::from(!content.is_empty()));
        let is_last = match self.append(&mut content, bytes) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                self.is_cut_off = true;
                true
            }
            appended => appended?,
        };
        self.lines = line_offset + memchr::memchr_iter(b'\n', &content).count() as u64;
        let mut lines = content.split_inclusive(|byte| *byte == b'\n');
        if !is_last && let Some(header) = lines.rfind(|line| is_header(line)) {
            self.header = header.to_vec();
        }
        Ok(Part {
            content,
            line_offset,
            is_last,
        })
    }

    /// Returns whether the input has ended.
    fn append(&mut self, content: &mut Vec<u8>, bytes: u64) -> io::Result<bool> {
        self.input.by_ref().take(bytes).read_to_end(content)?;
        self.input
            .by_ref()
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', content)?;
        Ok(self.input.fill_buf()?.is_empty())
    }
}

impl Part {
    /// Whether its last line is a whole entry of a log, so that the next part begins with one.
    pub(crate) fn ends_with_entry(&self) -> bool {
        let Some(content) = self.content.strip_suffix(b"\n") else {
            return false;
        };
        let lines = content.rsplit(|byte| *byte == b'\n');
        // The very last one may be damaged.
        lines.take(3).any(|line| {
            line.trim_ascii().contains(&b'\t') || (line.contains(&b'{') && line.contains(&b'}'))
        })
    }
}

pub(super) fn is_header(line: &[u8]) -> bool {
    let first_cell = line.split(|byte| *byte == b'\t').next().unwrap_or_default();
    line.starts_with(b"#fields") || first_cell.ends_with(b"#fields") || first_cell == b"ts"
}

/// The first two bytes, and the whole input.
fn peek(mut input: Box<dyn Read>) -> io::Result<(Vec<u8>, Box<dyn Read>)> {
    let mut head = Vec::new();
    input.by_ref().take(2).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(input))))
}

/// Returns an error once.
struct Failing(Option<io::Error>);

impl Read for Failing {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0.take().map_or(Ok(0), Err)
    }
}

/// Reads a character set as UTF-8, and replaces what is not valid.
struct Transcoder {
    input: BufReader<Box<dyn Read>>,
    decoder: Decoder,
    text: Cursor<String>,
}

impl Read for Transcoder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.text.fill_buf()?.is_empty() {
            let bytes = self.input.fill_buf()?;
            if bytes.is_empty() {
                break;
            }
            let mut text = String::with_capacity(TEXT_BYTES);
            let (_, read, _) = self.decoder.decode_to_string(bytes, &mut text, false);
            self.input.consume(read);
            self.text = Cursor::new(text);
        }
        self.text.read(buffer)
    }
}

/// An alert of Suricata may have a packet and its payload.
pub(crate) const LINE_BYTES_MAX: u64 = 1 << 20;
const TEXT_BYTES: usize = 16 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    fn open(content: &[u8]) -> Parts {
        Parts::open(Box::new(Cursor::new(content.to_vec()))).unwrap()
    }

    fn gzip(content: &[u8]) -> Vec<u8> {
        let mut packed = Vec::new();
        flate2::read::GzEncoder::new(content, Default::default())
            .read_to_end(&mut packed)
            .unwrap();
        packed
    }

    #[test]
    fn each_part_of_a_log_has_whole_lines_their_numbers_and_the_names_of_its_fields() {
        let mut parts = open(b"#fields\tts\n111\n222\n333\n");
        assert_eq!(parts.read(12).unwrap().content, b"#fields\tts\n111\n");
        let second = parts.read(12).unwrap();
        assert_eq!(second.content, b"#fields\tts\n222\n333\n");
        assert_eq!((second.line_offset, second.is_last), (1, true));
    }

    #[test]
    fn gzip_and_utf_16_give_the_same_text() {
        let text = "{\"Gerät\": \"•𝄞\"}\r\n".repeat(2_000);
        let mut forms = vec![text.clone().into_bytes()];
        for marked in [text.clone(), format!("\u{feff}{text}")] {
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                forms.push(marked.encode_utf16().flat_map(unit).collect());
            }
        }
        for form in forms {
            let joined = [gzip(&form[..101]), gzip(&form[101..])].concat();
            for file in [gzip(&form), joined, form] {
                assert!(open(&file).read(1 << 20).unwrap().content == text.as_bytes());
            }
        }
    }

    #[test]
    fn gzip_that_is_cut_off_gives_its_beginning_and_a_wrong_checksum_gives_nothing() {
        let text: String = (0..9_000).map(|number| format!("{number}\n")).collect();
        let mut packed = gzip(text.as_bytes());
        let mut parts = open(&packed[..packed.len() / 2]);
        let content = parts.read(1 << 20).unwrap().content;
        assert!(parts.is_cut_off && parts.lines > 1_000 && text.as_bytes().starts_with(&content));
        let checksum = packed.len() - 8;
        packed[checksum] ^= 1;
        assert!(open(&packed).read(1 << 20).is_err());
    }
}
