//! Reads user-written text files: size limits, encodings and lookalike spaces.

use std::io::{self, Read};

/// Maximum size of a file, and of its text after aliases and variables are expanded.
pub const MAX_BYTES: usize = 16 << 20;

/// Maximum nesting of lists and maps, of variable defaults and of `extends`.
pub const MAX_DEPTH: usize = 64;

/// Maximum number of keys and values in a file after aliases are expanded.
pub const MAX_VALUES: usize = 500_000;

/// Returns the error for input that exceeds [`MAX_DEPTH`].
pub fn too_deep(what: &str) -> String {
    format!("{what} are nested deeper than the limit of {MAX_DEPTH} levels")
}

/// Returns the error for a file that exceeds [`MAX_VALUES`].
pub fn too_many_values() -> String {
    format!("the file expands to more than the limit of {MAX_VALUES} keys and values")
}

/// Returns the error for a file whose expanded text exceeds [`MAX_BYTES`].
pub fn too_much_text() -> String {
    format!("the file expands to more than the limit of {} MiB of text", MAX_BYTES >> 20)
}

/// Reads to the end, or fails with [`io::ErrorKind::FileTooLarge`] as soon as the input exceeds [`MAX_BYTES`].
pub fn read(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > MAX_BYTES {
        let message = format!("it is larger than the limit of {} MiB", MAX_BYTES >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// The text of a file, without its byte order mark.
#[derive(Debug, PartialEq, Eq)]
pub struct Decoded {
    /// Bytes that could not be decoded are replaced with U+FFFD.
    pub text: String,
    /// The first line that has such bytes.
    pub invalid_line: Option<usize>,
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes.
pub fn decode(bytes: &[u8]) -> Decoded {
    let mut decoded = Decoded { text: String::with_capacity(bytes.len()), invalid_line: None };
    match bytes {
        [0xff, 0xfe, rest @ ..] => decoded.push_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decoded.push_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            for chunk in rest.utf8_chunks() {
                decoded.text.push_str(chunk.valid());
                if !chunk.invalid().is_empty() {
                    decoded.push_invalid();
                }
            }
        }
    }
    // Text has no NUL characters; UTF-16 without a byte order mark is full of them.
    if let Some((before, _)) = decoded.text.split_once('\0') {
        decoded.invalid_line.get_or_insert(before.matches('\n').count() + 1);
    }
    decoded
}

impl Decoded {
    fn push_utf16(&mut self, bytes: &[u8], unit: fn([u8; 2]) -> u16) {
        let (pairs, odd) = bytes.as_chunks::<2>();
        for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
            match character {
                Ok(character) => self.text.push(character),
                Err(_) => self.push_invalid(),
            }
        }
        if !odd.is_empty() {
            self.push_invalid();
        }
    }

    fn push_invalid(&mut self) {
        self.invalid_line.get_or_insert_with(|| self.text.matches('\n').count() + 1);
        self.text.push(char::REPLACEMENT_CHARACTER);
    }
}

/// Names a character that looks like a space, or like nothing, but is not white space in YAML or JSON.
pub const fn false_space(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => Some("a no-break space"),
        '\u{200b}' | '\u{2060}' => Some("a zero-width space"),
        '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => Some("a typographic space"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_utf8_and_utf16() {
        let text = "a: ü😀\r\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        for bytes in [text.into(), marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes), Decoded { text: text.to_owned(), invalid_line: None });
        }
    }

    #[test]
    fn reports_the_first_line_in_another_encoding() {
        assert_eq!(decode(b"a\nf\xfcr\n\xfc").invalid_line, Some(2));
        assert_eq!(decode(b"a\0:\0").invalid_line, Some(1));
        assert_eq!(decode(b"\xff\xfe\n\0a").invalid_line, Some(2));
    }

    #[test]
    fn stops_reading_endless_input() {
        assert_eq!(read(io::repeat(b'a')).unwrap_err().to_string(), "it is larger than the limit of 16 MiB");
        assert_eq!(read(io::repeat(b'a').take(MAX_BYTES as u64)).unwrap().len(), MAX_BYTES);
    }
}
