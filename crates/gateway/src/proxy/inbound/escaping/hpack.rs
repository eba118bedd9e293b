//! Reads as much of an HTTP/2 header block as it takes to find the `:path` (RFC 7541). It keeps no dynamic table.

use std::ops::Range;

/// The entries of the static table whose name is `:path`.
const PATH_INDEXES: [usize; 2] = [4, 5];
/// Two changes of the table size and the pseudo-headers come before all other fields.
const LEADING_FIELDS_MAX: usize = 7;

/// The Huffman code is canonical, so it follows from its symbols in order and the number of codes of each length.
const SYMBOLS: &[u8; 256] = b"\
    012aceiost\x20%-./3456789=A_bdfghlmnpru:BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz&*,;XZ!\"()?'+|#>\x00$@[]~^}<`{\\\xc3\xd0\
    \x80\x82\x83\xa2\xb8\xc2\xe0\xe2\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6\x81\x84\x85\x86\x88\x92\x9a\
    \x9c\xa0\xa3\xa4\xa9\xaa\xad\xb2\xb5\xb9\xba\xbb\xbd\xbe\xc4\xc6\xe4\xe8\xe9\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\
    \x95\x96\x97\x98\x9b\x9d\x9e\xa5\xa6\xa8\xae\xaf\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef\x09\x8e\x90\x91\x94\x9f\xab\xce\
    \xd7\xe1\xec\xed\xc7\xcf\xea\xeb\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff\xcb\xcc\xd3\xd4\xd6\
    \xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\
    \x13\x14\x15\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9\x0a\x0d\x16";
const SHORTEST_CODE: usize = 5;
const CODES_BY_LENGTH: [usize; 26] =
    [10, 26, 32, 6, 0, 5, 3, 2, 6, 2, 3, 0, 0, 0, 3, 8, 13, 26, 29, 12, 4, 15, 19, 29, 0, 3];

/// A string in a header block.
pub(super) struct Literal<'a> {
    /// Its position, including its length.
    pub(super) range: Range<usize>,
    data: &'a [u8],
    is_huffman: bool,
}

impl Literal<'_> {
    pub(super) fn bytes(&self) -> impl Iterator<Item = u8> {
        let (mut data, mut bits, mut bit_count) = (self.data.iter(), 0_u64, 0_usize);
        std::iter::from_fn(move || {
            if !self.is_huffman {
                return data.next().copied();
            }
            while bit_count <= 56
                && let Some(byte) = data.next()
            {
                (bits, bit_count) = (bits | (u64::from(*byte) << (56 - bit_count)), bit_count + 8);
            }
            let (mut first_code, mut first_symbol) = (0_usize, 0_usize);
            for (length, &count) in (SHORTEST_CODE..=bit_count).zip(&CODES_BY_LENGTH) {
                let offset = (bits >> (64 - length)) as usize - first_code;
                if offset < count {
                    (bits, bit_count) = (bits << length, bit_count - length);
                    return Some(SYMBOLS[first_symbol + offset]);
                }
                (first_code, first_symbol) = ((first_code + count) << 1, first_symbol + count);
            }
            None
        })
    }
}

/// Returns the `:path` of the block that starts at `at`, if it is spelled out and complete.
pub(super) fn find_path(bytes: &[u8], mut at: usize) -> Option<Literal<'_>> {
    for _ in 0..LEADING_FIELDS_MAX {
        // An indexed field, a literal that enters the table, a change of the table size, or another literal.
        let (prefix_bits, is_literal) = match *bytes.get(at)? {
            0x80.. => (7, false),
            0x40..0x80 => (6, true),
            0x20..0x40 => (5, false),
            _ => (4, true),
        };
        let index = integer(bytes, &mut at, prefix_bits)?;
        if is_literal {
            let is_path = match index {
                0 => literal(bytes, &mut at)?.bytes().eq(*b":path"),
                _ => PATH_INDEXES.contains(&index),
            };
            let value = literal(bytes, &mut at)?;
            if is_path {
                return Some(value);
            }
        }
    }
    None
}

fn literal<'a>(bytes: &'a [u8], at: &mut usize) -> Option<Literal<'a>> {
    let (start, is_huffman) = (*at, *bytes.get(*at)? >= 0x80);
    let length = integer(bytes, at, 7)?;
    let data = bytes.get(*at..*at + length)?;
    *at += length;
    Some(Literal { range: start..*at, data, is_huffman })
}

fn integer(bytes: &[u8], at: &mut usize, prefix_bits: u32) -> Option<usize> {
    let mut next = || bytes.get(*at).map(|it| usize::from(*it)).inspect(|_| *at += 1);
    let prefix_max = (1_usize << prefix_bits) - 1;
    let mut value = next()? & prefix_max;
    if value < prefix_max {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let byte = next()?;
        value += (byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt as _;

    #[tokio::test]
    async fn decodes_what_the_library_encodes() {
        let characters = ('$'..='\u{7ff}').chain(['\u{20ac}', '\u{1f600}']).filter(|it| !"<>\x7f".contains(*it));
        let path = format!("/\"!{}", characters.collect::<String>());
        let (client, mut server) = tokio::io::duplex(65_536);
        let (mut sender, connection) = h2::client::handshake(client).await.unwrap();
        let _response = sender.send_request(http::Request::get(format!("http://a{path}")).body(()).unwrap(), true);
        tokio::spawn(connection);
        server.read_exact(&mut [0; 24]).await.unwrap();
        loop {
            let mut header = [0; 9];
            server.read_exact(&mut header).await.unwrap();
            let mut payload = vec![0; u16::from_be_bytes([header[1], header[2]]).into()];
            server.read_exact(&mut payload).await.unwrap();
            if header[3] == 1 {
                let found = find_path(&payload, 0).unwrap();
                assert!(found.is_huffman && found.bytes().eq(path.bytes()));
                return;
            }
        }
    }
}
