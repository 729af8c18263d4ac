//! The framing of HTTP/1 requests, as far as it tells where the targets are.

use super::escape::{Piece, Target};
use super::http2::Frames;

/// The start of each line is kept. That is enough for the headers that frame a body.
const KEPT_BYTES: usize = 48;
const PREFACE_LINE: &[u8] = b"PRI * HTTP/2.0\r\n";
const PREFACE_REST: &[u8] = b"\r\nSM\r\n\r\n";

#[derive(Default)]
pub struct Scanner {
    state: State,
    /// Bytes of a body that come before the next line.
    skipped: usize,
    line: Vec<u8>,
    is_past_method: bool,
    target: Target,
}

#[derive(Default)]
enum State {
    #[default]
    RequestLine,
    Headers(Option<Framing>),
    ChunkSize,
    LastChunk,
    Http2(Frames),
    /// After an upgrade or unusual framing, nothing is changed.
    Opaque,
}

#[derive(Clone, Copy)]
enum Framing {
    Length(usize),
    Chunked,
}

impl Scanner {
    /// Takes the next bytes of a connection, and returns their replacement if they need one.
    pub fn scan(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut piece = Piece::new(bytes);
        let mut at = 0;
        while at < bytes.len() && !matches!(self.state, State::Opaque) {
            if self.skipped > 0 {
                let length = self.skipped.min(bytes.len() - at);
                self.skipped -= length;
                at += length;
            } else if let State::Http2(frames) = &mut self.state {
                frames.scan(&mut piece, at);
                break;
            } else {
                at += self.scan_line(&mut piece, at);
            }
        }
        piece.into_changed()
    }

    /// Returns the number of bytes up to the end of the line or of the piece.
    fn scan_line(&mut self, piece: &mut Piece<'_>, at: usize) -> usize {
        let bytes = piece.bytes;
        let end = memchr::memchr(b'\n', &bytes[at..]);
        let part = &bytes[at..end.map_or(bytes.len(), |end| at + end + 1)];
        if matches!(self.state, State::RequestLine) {
            for (index, byte) in (at..).zip(part) {
                self.is_past_method |= *byte == b' ';
                if self.is_past_method
                    && let Some(escaped) = self.target.escape(*byte)
                {
                    piece.replace(index..index + 1, escaped);
                }
            }
        }
        let kept = part.len().min(KEPT_BYTES - self.line.len());
        self.line.extend_from_slice(&part[..kept]);
        if end.is_some() {
            self.state = self.after_line().unwrap_or(State::Opaque);
            self.line.clear();
            self.is_past_method = false;
            self.target = Target::default();
        }
        part.len()
    }

    /// `None` if hyper might read the stream in another way.
    fn after_line(&mut self) -> Option<State> {
        let line = &self.line[..];
        let is_empty = matches!(line, b"\r\n" | b"\n");
        match self.state {
            State::RequestLine if is_empty => Some(State::RequestLine),
            State::RequestLine if line == PREFACE_LINE => {
                self.skipped = PREFACE_REST.len();
                Some(State::Http2(Frames::default()))
            }
            State::RequestLine => Some(State::Headers(None)),
            State::Headers(framing) if !is_empty => after_header(line, framing),
            State::Headers(None) => Some(State::RequestLine),
            State::Headers(Some(Framing::Length(length))) => {
                self.skipped = length;
                Some(State::RequestLine)
            }
            State::Headers(Some(Framing::Chunked)) => Some(State::ChunkSize),
            State::ChunkSize => match number(line.strip_suffix(b"\r\n")?, 16)? {
                0 => Some(State::LastChunk),
                size => {
                    self.skipped = size.checked_add(b"\r\n".len())?;
                    Some(State::ChunkSize)
                }
            },
            State::LastChunk => (line == b"\r\n").then_some(State::RequestLine),
            State::Http2(_) | State::Opaque => None,
        }
    }
}

fn after_header(line: &[u8], earlier: Option<Framing>) -> Option<State> {
    let value_of = |name: &str| {
        let (start, value) = line.split_at_checked(name.len())?;
        start.eq_ignore_ascii_case(name.as_bytes()).then(|| value.trim_ascii())
    };
    let framing = if let Some(length) = value_of("content-length:") {
        Framing::Length(number(length, 10)?)
    } else if let Some(coding) = value_of("transfer-encoding:") {
        coding.eq_ignore_ascii_case(b"chunked").then_some(Framing::Chunked)?
    } else if value_of("upgrade:").is_some() {
        return None;
    } else {
        return Some(State::Headers(earlier));
    };
    let is_whole = line.ends_with(b"\n");
    (is_whole && earlier.is_none()).then_some(State::Headers(Some(framing)))
}

fn number(digits: &[u8], radix: u32) -> Option<usize> {
    let text = std::str::from_utf8(digits).ok().filter(|text| !text.starts_with('+'))?;
    usize::from_str_radix(text, radix).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_targets_change_however_the_stream_is_cut() {
        // `@` marks a quote that has to be encoded, and `|` the end of a line.
        let padded = format!("PUT / 1|content-length: {}9||GET /?\" 1||", "0".repeat(40));
        for stream in [
            "GET /\"?a=@b@ 1|etag: ?\"||GET /?@ 1||",
            "|GET /?@ 1\n\nGET /?@ 1||",
            "PUT /?@ 1|Content-Length: 7||a /?\"|GET /?@ 1||",
            "PUT / 1|Transfer-Encoding: Chunked||9||0|a ?\"|0||GET /?@ 1||",
            "GET /?@ 1|upgrade: a||GET /?\" 1||",
            "PUT / 1|content-length: 0|transfer-encoding: chunked||0||GET /?\" 1||",
            "PUT / 1|transfer-encoding: gzip, chunked||1; ?\"|",
            "PUT / 1|transfer-encoding: chunked||0|a: b|c: ?\"||",
            padded.as_str(),
        ] {
            let stream = stream.replace('|', "\r\n");
            let sent = stream.replace('@', "\"");
            for size in 1..=sent.len() {
                let mut scanner = Scanner::default();
                let scan = |piece: &[u8]| scanner.scan(piece).unwrap_or_else(|| piece.to_vec());
                let read: Vec<u8> = sent.as_bytes().chunks(size).flat_map(scan).collect();
                assert_eq!(String::from_utf8(read).unwrap(), stream.replace('@', "%22"), "{size}");
            }
        }
    }
}
