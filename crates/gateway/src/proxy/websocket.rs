//! Finds the frame boundaries in a WebSocket stream, where the gateway can insert a close frame (RFC 6455, 5.2).

/// A server's close frame with code 1001.
pub(crate) const GOING_AWAY: [u8; 4] = [0x88, 2, 0x03, 0xe9];

/// The position in a stream of frames. Frames are neither validated nor changed.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    header: [u8; 14],
    header_len: usize,
    payload_left: u64,
    has_seen_close: bool,
}

impl Frames {
    /// Returns whether a close frame may follow the bytes so far.
    pub(crate) const fn may_close(&self) -> bool {
        self.header_len == 0 && self.payload_left == 0 && !self.has_seen_close
    }

    /// Moves past `bytes` or, with `stop_early`, only until a close frame may follow. Returns how far it moved.
    pub(crate) fn advance(&mut self, bytes: &[u8], stop_early: bool) -> usize {
        let mut position = 0;
        while position < bytes.len() && !(stop_early && self.may_close()) {
            if self.payload_left > 0 {
                let skipped = self.payload_left.min((bytes.len() - position) as u64);
                self.payload_left -= skipped;
                position += skipped as usize;
            } else {
                self.push_header_byte(bytes[position]);
                position += 1;
            }
        }
        position
    }

    fn push_header_byte(&mut self, byte: u8) {
        self.header[self.header_len] = byte;
        self.header_len += 1;
        let [first, second, rest @ ..] = &self.header[..self.header_len] else { return };
        let length_bytes = match second & 0x7f {
            126 => 2,
            127 => 8,
            _ => 0,
        };
        if rest.len() == length_bytes + if second & 0x80 == 0 { 0 } else { 4 } {
            let extended = rest[..length_bytes].iter().fold(0, |sum, it| sum << 8 | u64::from(*it));
            self.payload_left = if length_bytes == 0 { u64::from(second & 0x7f) } else { extended };
            self.has_seen_close |= first & 0x0f == 8;
            self.header_len = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio_tungstenite::tungstenite::protocol::frame::Frame;
    use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

    #[test]
    fn stops_at_the_next_boundary_wherever_the_stream_is_split() {
        let (mut stream, mut boundaries) = (Vec::new(), vec![0]);
        for (length, mask) in [(0, None), (125, None), (126, Some([1; 4])), (65_536, None), (1, Some([2; 4]))] {
            let mut frame = Frame::message(vec![0x88; length], OpCode::Data(Data::Binary), true);
            frame.header_mut().mask = mask;
            frame.format(&mut stream).unwrap();
            boundaries.push(stream.len());
        }
        for split in (0..400).chain(stream.len() - 20..stream.len()) {
            let mut frames = Frames::default();
            assert_eq!(frames.advance(&stream[..split], false), split);
            let end = split + frames.advance(&stream[split..], true);
            assert_eq!(Some(&end), boundaries.iter().find(|it| **it >= split));
            assert!(frames.may_close());
        }
    }

    #[test]
    fn never_closes_twice() {
        let mut frames = Frames::default();
        frames.advance(&GOING_AWAY, false);
        assert!(!frames.may_close());
    }
}
