//! Bytes from elsewhere on a terminal, such as an archived message: each line of them on a line of
//! its own, and nothing that the terminal would obey. `output` puts it before a terminal alone; a
//! pipe or a file gets the bytes as they are.

use std::io::{self, Write};

use sys::terminal::visible;

pub(crate) struct Terminal<W> {
    out: W,
    /// Whether the last letter was a CR: with an LF behind it, it is one end of a line.
    after_cr: bool,
    /// Whether the last line contains anything.
    in_line: bool,
    /// The beginning of a letter whose other bytes have not come yet.
    begun: Vec<u8>,
}

impl<W: Write> Terminal<W> {
    pub(crate) fn new(out: W) -> Self {
        Self {
            out,
            after_cr: false,
            in_line: false,
            begun: Vec::new(),
        }
    }

    /// Shows the rest, and ends the last line.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        let rest = std::mem::take(&mut self.begun);
        let mut shown = String::new();
        self.add_bytes(&rest, &mut shown);
        if self.in_line {
            shown.push('\n');
        }
        self.out.write_all(shown.as_bytes())?;
        self.out.flush()
    }

    fn add_text(&mut self, text: &str, shown: &mut String) {
        for letter in text.chars() {
            let is_second = letter == '\n' && self.after_cr;
            self.after_cr = letter == '\r';
            self.in_line = !"\r\n".contains(letter);
            match letter {
                '\n' if is_second => {}
                // A segment of HL7 ends with it; a terminal would write the next one over it.
                '\r' => shown.push('\n'),
                letter => *shown += &visible(letter.encode_utf8(&mut [0; 4])),
            }
        }
    }

    /// Adds bytes that are no text.
    fn add_bytes(&mut self, bytes: &[u8], shown: &mut String) {
        if !bytes.is_empty() {
            (self.after_cr, self.in_line) = (false, true);
            *shown += &bytes.escape_ascii().to_string();
        }
    }
}

impl<W: Write> Write for Terminal<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut all = std::mem::take(&mut self.begun);
        all.extend_from_slice(bytes);
        let mut shown = String::new();
        let mut chunks = all.utf8_chunks().peekable();
        while let Some(chunk) = chunks.next() {
            self.add_text(chunk.valid(), &mut shown);
            if chunks.peek().is_none() && is_begun(chunk.invalid()) {
                self.begun = chunk.invalid().to_vec();
            } else {
                self.add_bytes(chunk.invalid(), &mut shown);
            }
        }
        self.out.write_all(shown.as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Whether more bytes can make a letter of these.
fn is_begun(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).is_err_and(|error| error.error_len().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(pieces: &[&[u8]]) -> String {
        let mut terminal = Terminal::new(Vec::new());
        for piece in pieces {
            terminal.write_all(piece).unwrap();
        }
        terminal.finish().unwrap();
        String::from_utf8(terminal.out).unwrap()
    }

    #[test]
    fn each_segment_has_a_line_of_its_own() {
        let lines = "MSH|^~\\&|MON\nPID|1|\n";
        for message in [
            &b"MSH|^~\\&|MON\rPID|1|\r"[..],
            b"MSH|^~\\&|MON\r\nPID|1|\r\n",
            b"MSH|^~\\&|MON\nPID|1|",
        ] {
            assert_eq!(shown(&[message]), lines);
            let bytes: Vec<_> = message.chunks(1).collect();
            assert_eq!(shown(&bytes), lines);
        }
    }

    #[test]
    fn letters_stay_and_the_rest_is_escaped() {
        let text = "\u{b}Jürgen \u{1b}[2J";
        let bytes: Vec<_> = text.as_bytes().chunks(1).collect();
        assert_eq!(shown(&bytes), "\\u{b}Jürgen \\u{1b}[2J\n");
        assert_eq!(shown(&[b"J\xfcrgen", b"\xc3"]), "J\\xfcrgen\\xc3\n");
    }
}
