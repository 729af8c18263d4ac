//! Compression of large responses.

use std::io::Write;

use axum::BoxError;
use axum::body::{Body, BodyDataStream, HttpBody};
use bytes::{Bytes, BytesMut};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::{StreamExt, stream};
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, VARY};
use http::{HeaderMap, HeaderValue, Response};

/// Responses of up to this size are not compressed, as upstream.
const MIN_BYTES: usize = 128 << 10;

/// Upstream's level: it takes the least time, and the others gain little on JSON.
pub(super) const LEVEL: Compression = Compression::new(1);

/// True if the client takes gzip.
pub fn accepts_gzip(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|coding| coding.trim() == "gzip")
}

/// Compresses a response if it is large enough. Up to `MIN_BYTES` of a body of unknown length are
/// read first, so this must not be called for streams.
pub async fn compress(response: Response<Body>) -> Response<Body> {
    let known = response.body().size_hint().exact();
    if known.is_some_and(|length| length <= MIN_BYTES as u64)
        || response.headers().contains_key(CONTENT_ENCODING)
    {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let mut rest = body.into_data_stream();
    let mut begin = Vec::new();
    let mut length = 0;
    while length <= MIN_BYTES {
        match rest.next().await {
            Some(Ok(part)) => {
                length += part.len();
                begin.push(part);
            }
            None => return Response::from_parts(parts, whole(begin, length)),
            Some(Err(error)) => {
                // The client sees the response cut off here, as without compression.
                let parts_read = begin.into_iter().map(Ok).chain([Err(error)]);
                return Response::from_parts(parts, Body::from_stream(stream::iter(parts_read)));
            }
        }
    }
    mark_compressed(&mut parts.headers);
    let source = Source { begin: begin.into_iter(), rest, gzip: GzEncoder::new(Vec::new(), LEVEL) };
    Response::from_parts(parts, Body::from_stream(stream::unfold(Some(source), next)))
}

pub fn mark_compressed(headers: &mut HeaderMap) {
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
}

fn whole(parts: Vec<Bytes>, length: usize) -> Body {
    if let [part] = &parts[..] {
        return Body::from(part.clone());
    }
    let mut bytes = BytesMut::with_capacity(length);
    parts.iter().for_each(|part| bytes.extend_from_slice(part));
    Body::from(bytes.freeze())
}

struct Source {
    begin: std::vec::IntoIter<Bytes>,
    rest: BodyDataStream,
    gzip: GzEncoder<Vec<u8>>,
}

/// The next compressed part. An error ends the response.
async fn next(source: Option<Source>) -> Option<(Result<Vec<u8>, BoxError>, Option<Source>)> {
    let mut source = source?;
    loop {
        let part = match source.begin.next() {
            Some(part) => Some(Ok(part)),
            None => source.rest.next().await,
        };
        match part {
            None => return Some((source.gzip.finish().map_err(Into::into), None)),
            Some(Err(error)) => return Some((Err(error.into()), None)),
            Some(Ok(part)) => {
                if let Err(error) = source.gzip.write_all(&part) {
                    return Some((Err(error.into()), None));
                }
            }
        }
        let ready = std::mem::take(source.gzip.get_mut());
        if !ready.is_empty() {
            return Some((Ok(ready), Some(source)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use http_body_util::BodyExt;

    use super::*;

    fn parts(lengths: &[usize]) -> (Body, Vec<u8>) {
        let parts: Vec<Vec<u8>> = lengths
            .iter()
            .enumerate()
            .map(|(index, length)| (0..*length).map(|at| (at * (index + 7)) as u8).collect())
            .collect();
        let whole = parts.concat();
        (Body::from_stream(stream::iter(parts.into_iter().map(Ok::<_, BoxError>))), whole)
    }

    #[tokio::test]
    async fn only_large_responses_are_compressed_and_none_is_changed() {
        let rows: [(&[usize], bool); 7] = [
            (&[], false),
            (&[10], false),
            (&[MIN_BYTES], false),
            (&[MIN_BYTES + 1], true),
            (&[65_536, 65_536], false),
            (&[65_536, 65_536, 1], true),
            (&[300_000, 0, 5_000, 70_000], true),
        ];
        for (lengths, compressed) in rows {
            let (streamed, expected) = parts(lengths);
            for body in [streamed, Body::from(expected.clone())] {
                let response = compress(Response::new(body)).await;
                let headers = response.headers();
                assert_eq!(headers.contains_key(CONTENT_ENCODING), compressed, "{lengths:?}");
                assert_eq!(headers.contains_key(VARY), compressed, "{lengths:?}");
                let sent = response.into_body().collect().await.expect("no error").to_bytes();
                let mut found = sent.to_vec();
                if compressed {
                    found.clear();
                    flate2::read::GzDecoder::new(&sent[..]).read_to_end(&mut found).expect("gzip");
                }
                assert!(found == expected, "{lengths:?}");
            }
        }
    }

    #[test]
    fn the_header_lists_codings() {
        let accepts = |value: &'static str| {
            accepts_gzip(&HeaderMap::from_iter([(
                ACCEPT_ENCODING,
                HeaderValue::from_static(value),
            )]))
        };
        assert!(accepts("gzip") && accepts("deflate, gzip") && !accepts("gzipped") && !accepts(""));
    }
}
