//! Header blocks of SPDY/3.1: one zlib stream for each direction, with a preset dictionary.

use std::collections::BTreeMap;

use flate2::{Decompress, FlushDecompress};

/// Largest header block, compressed or not. Kubernetes' have three short headers.
const MAX_BLOCK_BYTES: usize = 16 * 1024;

/// The dictionary of the SPDY/3 draft: words that have their length before them, then plain text.
const WORDS: &str = "\
    options|head|post|put|delete|trace|accept|accept-charset|accept-encoding|accept-language|acc\
    ept-ranges|age|allow|authorization|cache-control|connection|content-base|content-encoding|co\
    ntent-language|content-length|content-location|content-md5|content-range|content-type|date|e\
    tag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified\
    -since|last-modified|location|max-forwards|pragma|proxy-authenticate|proxy-authorization|ran\
    ge|referer|retry-after|server|te|trailer|transfer-encoding|upgrade|user-agent|vary|via|warni\
    ng|www-authenticate|method|get|status|200 OK|version|HTTP/1.1|url|public|set-cookie|keep-ali\
    ve|origin";
const TEXT: &str = "\
    10010120120220520630030230330430530630740240540640740840941041141241341441541641750250450520\
    3 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unautho\
    rized403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unava\
    ilableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat\
    , Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+\
    xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=is\
    o-8859-1,utf-,*,enq=0.";

/// Start of a zlib stream, with the checksum of the dictionary.
pub const ZLIB_HEADER: [u8; 6] = [0x78, 0x20, 0xe3, 0xc6, 0xa7, 0xc2];

/// A block without headers, which is all that the server sends: a stored count of 0, then a flush.
pub const EMPTY_BLOCK: [u8; 14] = [0, 4, 0, 0xfb, 0xff, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

/// Values by lower-case name.
pub type Headers = BTreeMap<String, String>;

#[derive(Default)]
pub struct Decoder(Option<Decompress>);

impl Decoder {
    /// `None` for a block that is malformed or too large; no block can be read after it.
    pub fn decode(&mut self, mut block: &[u8]) -> Option<Headers> {
        if self.0.is_none() {
            block = block.get(ZLIB_HEADER.len()..)?;
            // The inflater takes no dictionary. A stored block fills its window just as well.
            inflate(self.0.insert(Decompress::new(false)), &stored(&dictionary()))?;
        }
        parse(&inflate(self.0.as_mut()?, block)?)
    }
}

/// A block of short headers, stored and flushed.
pub fn encode(headers: &[(&str, &str)]) -> Vec<u8> {
    let mut plain = (headers.len() as u32).to_be_bytes().to_vec();
    for text in headers.iter().flat_map(|(name, value)| [name, value]) {
        plain.extend((text.len() as u32).to_be_bytes());
        plain.extend(text.bytes());
    }
    [stored(&plain), stored(&[])].concat()
}

fn dictionary() -> Vec<u8> {
    let words = WORDS.split('|');
    let words =
        words.flat_map(|word| (word.len() as u32).to_be_bytes().into_iter().chain(word.bytes()));
    words.chain(TEXT.bytes()).collect()
}

fn stored(bytes: &[u8]) -> Vec<u8> {
    let length = bytes.len() as u16;
    [&[0][..], &length.to_le_bytes(), &(!length).to_le_bytes(), bytes].concat()
}

fn inflate(stream: &mut Decompress, mut block: &[u8]) -> Option<Vec<u8>> {
    let mut plain = Vec::with_capacity(MAX_BLOCK_BYTES);
    // The inflater pauses where its window wraps.
    loop {
        let (read, written) = (stream.total_in(), plain.len());
        stream.decompress_vec(block, &mut plain, FlushDecompress::Sync).ok()?;
        block = block.get((stream.total_in() - read) as usize..)?;
        if (stream.total_in(), plain.len()) == (read, written) {
            return (block.is_empty() && written < MAX_BLOCK_BYTES).then_some(plain);
        }
    }
}

fn parse(plain: &[u8]) -> Option<Headers> {
    let (count, mut rest) = plain.split_first_chunk()?;
    let mut text = || {
        let (length, tail) = rest.split_first_chunk()?;
        let (text, tail) = tail.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        rest = tail;
        Some(String::from_utf8_lossy(text).into_owned())
    };
    (0..u32::from_be_bytes(*count)).map(|_| Some((text()?.to_lowercase(), text()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dictionary_has_the_checksum_of_the_draft() {
        let (a, b) = dictionary().iter().fold((1, 0), |(a, b), byte| {
            let a = (a + u32::from(*byte)) % 65_521;
            (a, (b + a) % 65_521)
        });
        assert_eq!((b << 16 | a).to_be_bytes(), ZLIB_HEADER[2..]);
    }

    #[test]
    fn blocks_are_read_beyond_the_end_of_the_window() {
        let mut decoder = Decoder::default();
        let first = [&ZLIB_HEADER[..], &EMPTY_BLOCK].concat();
        assert_eq!(decoder.decode(&first), Some(Headers::new()));
        let block = stored(b"\0\0\0\x01\0\0\0\x04Port\0\0\0\x0280");
        for _ in 0..4000 {
            assert_eq!(decoder.decode(&block).expect("headers")["port"], "80");
        }
    }

    #[test]
    fn malformed_and_large_blocks_are_refused() {
        for plain in [&b"\0\0"[..], b"\xff\xff\xff\xff", b"\0\0\0\x01\xff\0\0\0x", &[0; 20_000]] {
            let block = [&ZLIB_HEADER[..], &stored(plain)].concat();
            assert_eq!(Decoder::default().decode(&block), None);
        }
    }
}
