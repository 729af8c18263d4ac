//! Compression of large responses, for clients on other machines.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, BodyDataStream, HttpBody};
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, stream};
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, VARY};
use http::response::Parts;
use http::{HeaderMap, HeaderValue, Request, Response};
use objects::fields::{items, text};

use super::gzip_member::{HEADER, Member};
use crate::cache::Entry;
use crate::registry::Registry;
use crate::request::ClientAddress;

/// Responses of up to this size are not compressed, as upstream.
const MIN_BYTES: usize = 128 << 10;

/// Batches of a watch up to this size, such as most single changes, are not worth a compressor.
const MAX_STORED_BATCH_BYTES: usize = 16 << 10;

/// A response that has had nothing to send for this long frees its compressor.
const COMPRESSOR_IDLE_TIME: Duration = Duration::from_millis(100);

/// Marks the response of a watch that begins with a list. Other watches are not compressed, as upstream.
#[derive(Clone, Copy)]
pub struct BeginsWithList;

/// A client that takes gzip.
#[derive(Clone, Default)]
pub struct GzipClient {
    /// `None` if it is unknown, as behind a proxy.
    address: Option<IpAddr>,
    /// The Node that the token of a pod names.
    node: Option<Arc<Entry>>,
}

impl GzipClient {
    pub fn of(request: &Request<Body>) -> Option<Self> {
        let is_forwarded = request.headers().contains_key("x-forwarded-for");
        let address = request.extensions().get::<ClientAddress>().filter(|_| !is_forwarded);
        let address = address.map(|address| address.0.to_canonical());
        accepts_gzip(request.headers()).then_some(Self { address, node: None })
    }

    /// Notes the Node of a pod, because its own address does not tell where it runs.
    pub fn set_node(&mut self, name: &str, registry: &Registry) {
        self.node = registry.resource("", "nodes").and_then(|all| all.cache.get(name.as_bytes()));
    }

    /// Within one machine, compression costs both sides time and spares no network.
    fn is_on_this_machine(&self) -> bool {
        let Some(address) = self.address else { return false };
        is_local(address) || self.node.as_deref().is_some_and(is_local_node)
    }
}

fn is_local_node(node: &Entry) -> bool {
    let Ok(Some(node)) = node.object() else { return false };
    let addresses = items(&node, "status.addresses");
    let internal = addresses.iter().find(|address| text(address, "type") == "InternalIP");
    internal.is_some_and(|internal| text(internal, "address").parse().is_ok_and(is_local))
}

fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || is_own(address)
}

/// True if the kernel would send to `address` from that same address. Nothing is sent.
fn is_own(address: IpAddr) -> bool {
    let any: IpAddr = match address {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect((address, 1))?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address)
}

fn accepts_gzip(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|coding| coding.trim() == "gzip")
}

/// Compresses a response that is marked with [`BeginsWithList`]. No event waits for another.
pub fn compress_watch(response: Response<Body>, client: GzipClient) -> Response<Body> {
    if response.extensions().get::<BeginsWithList>().is_none() || client.is_on_this_machine() {
        return response;
    }
    let (parts, body) = response.into_parts();
    compressed(parts, body, MAX_STORED_BATCH_BYTES)
}

/// Compresses a response if it is large enough. Up to `MIN_BYTES` of a body of unknown length are
/// read first, so this must not be called for streams.
pub async fn compress(response: Response<Body>, client: GzipClient) -> Response<Body> {
    let known = response.body().size_hint().exact();
    if known.is_some_and(|length| length <= MIN_BYTES as u64)
        || response.headers().contains_key(CONTENT_ENCODING)
    {
        return response;
    }
    let (parts, body) = response.into_parts();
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
    let body = Body::from_stream(stream::iter(begin).map(Ok).chain(rest));
    if client.is_on_this_machine() {
        return Response::from_parts(parts, body);
    }
    compressed(parts, body, 0)
}

fn compressed(mut parts: Parts, body: Body, max_stored_bytes: usize) -> Response<Body> {
    parts.headers.remove(CONTENT_LENGTH);
    parts.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    parts.headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
    let source =
        Source { plain: body.into_data_stream(), member: Member::default(), max_stored_bytes };
    let pieces = stream::iter([Ok(HEADER.to_vec())]).chain(stream::unfold(Some(source), next));
    Response::from_parts(parts, Body::from_stream(pieces))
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
    plain: BodyDataStream,
    member: Member,
    /// Parts up to this size are not deflated.
    max_stored_bytes: usize,
}

impl Source {
    async fn next_part(&mut self) -> Option<Result<Bytes, axum::Error>> {
        if self.member.has_compressor() {
            match tokio::time::timeout(COMPRESSOR_IDLE_TIME, self.plain.next()).await {
                Ok(part) => return part,
                Err(_) => self.member.free_compressor(),
            }
        }
        self.plain.next().await
    }
}

/// The next piece of the member. An error ends the response.
async fn next(source: Option<Source>) -> Option<(Result<Vec<u8>, BoxError>, Option<Source>)> {
    let mut source = source?;
    let piece = match source.next_part().await {
        None => return Some((Ok(source.member.end()), None)),
        Some(Err(error)) => Err(error.into()),
        Some(Ok(part)) if part.len() <= source.max_stored_bytes => Ok(source.member.stored(&part)),
        Some(Ok(part)) => source.member.compressed(&part).map_err(Into::into),
    };
    let source = piece.is_ok().then_some(source);
    Some((piece, source))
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
                let response = compress(Response::new(body), GzipClient::default()).await;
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

    #[tokio::test]
    async fn a_client_on_this_machine_gets_no_gzip_unless_it_is_a_proxy() {
        let rows = [
            ("127.0.0.1", "user-agent", false),
            ("::ffff:127.0.0.2", "user-agent", false),
            ("127.0.0.1", "x-forwarded-for", true),
        ];
        for (address, header, is_compressed) in rows {
            let request = Request::builder()
                .header(ACCEPT_ENCODING, "gzip")
                .header(header, "any")
                .extension(ClientAddress(address.parse().unwrap()));
            let client = GzipClient::of(&request.body(Body::empty()).unwrap()).unwrap();
            let large = || {
                let body = Body::from(vec![0; 2 * MIN_BYTES]);
                Response::builder().extension(BeginsWithList).body(body).unwrap()
            };
            for response in
                [compress(large(), client.clone()).await, compress_watch(large(), client)]
            {
                assert_eq!(response.headers().contains_key(CONTENT_ENCODING), is_compressed);
                let sent = response.into_body().collect().await.unwrap().to_bytes();
                assert_eq!(sent.len() < 2 * MIN_BYTES, is_compressed, "{address} {header}");
            }
        }
        assert!(is_own(Ipv4Addr::LOCALHOST.into()));
    }

    #[test]
    fn a_node_is_local_by_its_internal_address() {
        let row =
            resources::resource::builtin().into_iter().find(|row| row.plural == "nodes").unwrap();
        for (address_type, expected) in [("InternalIP", true), ("ExternalIP", false)] {
            let node = serde_json::json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"},
                "status": {"addresses": [{"type": address_type, "address": "127.0.0.1"}]}});
            let node = Entry::read(&row, &objects::object::encode(&node).into(), 1).unwrap();
            assert_eq!(is_local_node(&node), expected);
            let proxy = GzipClient { address: None, node: Some(Arc::new(node)) };
            assert!(!proxy.is_on_this_machine());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_watch_keeps_no_compressor() {
        let list = stream::iter([Ok::<_, BoxError>(vec![0; MIN_BYTES])]);
        let plain = Body::from_stream(list.chain(stream::pending())).into_data_stream();
        let source = Source { plain, member: Member::default(), max_stored_bytes: 0 };
        let mut source = next(Some(source)).await.unwrap().1.unwrap();
        assert!(source.member.has_compressor());
        tokio::time::timeout(2 * COMPRESSOR_IDLE_TIME, source.next_part()).await.unwrap_err();
        assert!(!source.member.has_compressor());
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
