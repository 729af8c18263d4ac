//! Links in proxied pages and redirects, rewritten to lead through the proxy again.

use std::io::Read;

use apiserver_core::response::Reply;
use axum::body::Body;
use flate2::read::GzDecoder;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, LOCATION};
use http::{HeaderValue, Response};
use resources::Status;

/// Largest page that is rewritten, and so held in memory. A larger one passes unchanged, or gets 503 if its length was
/// not declared.
const MAX_PAGE_BYTES: usize = 16 << 20;

const LINK_ATTRIBUTES: [&str; 8] =
    ["action", "background", "cite", "data", "formaction", "href", "poster", "src"];

/// `prefix` is the proxy's path, `authority` the `host:port` that the server knows itself by.
pub async fn rewrite(response: Response<Body>, prefix: &str, authority: &str) -> Reply {
    let (mut head, body) = response.into_parts();
    let links = Links {
        prefix,
        origins: ["http", "https"].map(|scheme| format!("{scheme}://{authority}")),
    };
    if let Some(location) = head.headers.get_mut(LOCATION)
        && let Ok(rewritten) = HeaderValue::from_bytes(&links.url(location.as_bytes()))
    {
        *location = rewritten;
    }
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("");
    let is_gzip = header(CONTENT_ENCODING) == "gzip";
    let is_page = header(CONTENT_TYPE).starts_with("text/html")
        && (is_gzip || header(CONTENT_ENCODING).is_empty())
        && header(CONTENT_LENGTH).parse().unwrap_or(0) <= MAX_PAGE_BYTES;
    if !is_page {
        return Ok(Response::from_parts(head, body));
    }
    let page = axum::body::to_bytes(body, MAX_PAGE_BYTES).await;
    let page = page.map_err(|error| {
        Status::unavailable(format!(
            "error reading the page of at most {MAX_PAGE_BYTES} bytes: {error}"
        ))
    })?;
    let plain = if is_gzip { gunzip(&page) } else { Some(page.to_vec()) };
    let Some(plain) = plain.filter(|plain| !plain.is_empty()) else {
        return Ok(Response::from_parts(head, page.into()));
    };
    head.headers.remove(CONTENT_ENCODING);
    head.headers.remove(CONTENT_LENGTH);
    Ok(Response::from_parts(head, links.page(&plain).into()))
}

fn gunzip(page: &[u8]) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    GzDecoder::new(page).take(MAX_PAGE_BYTES as u64).read_to_end(&mut plain).ok()?;
    (plain.len() < MAX_PAGE_BYTES).then_some(plain)
}

struct Links<'a> {
    prefix: &'a str,
    origins: [String; 2],
}

impl Links<'_> {
    /// Relative links and those to other hosts stay as they are.
    fn url(&self, url: &[u8]) -> Vec<u8> {
        let path = self.origins.iter().find_map(|origin| url.strip_prefix(origin.as_bytes()));
        match path.unwrap_or(url) {
            [b'/', b'/', ..] => url.to_vec(),
            path if path.starts_with(self.prefix.as_bytes()) => path.to_vec(),
            path @ [b'/', ..] => [self.prefix.as_bytes(), path].concat(),
            _ => url.to_vec(),
        }
    }

    fn page(&self, page: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(page.len());
        let (mut in_tag, mut is_link) = (false, false);
        for piece in page.split_inclusive(|byte| *byte == b'=') {
            if is_link && out.len() < 2 * MAX_PAGE_BYTES {
                let (quote, url) = piece.split_at(usize::from(matches!(piece[0], b'"' | b'\'')));
                out.extend_from_slice(quote);
                out.extend(self.url(url));
            } else {
                out.extend_from_slice(piece);
            }
            in_tag = piece
                .iter()
                .rfind(|byte| b"<>".contains(byte))
                .map_or(in_tag, |last| *last == b'<');
            let name =
                piece[..piece.len() - 1].rsplit(u8::is_ascii_whitespace).next().unwrap_or_default();
            is_link = in_tag
                && LINK_ATTRIBUTES.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes()));
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absolute_paths_get_the_prefix() {
        let links =
            Links { prefix: "/p", origins: ["http://h:1", "https://h:1"].map(String::from) };
        for (page, expected) in [
            ("<a id=x href=\"/a?b=/c\">", Some("<a id=x href=\"/p/a?b=/c\">")),
            ("<IMG SRC=/a><a href='http://h:1/b'>", Some("<IMG SRC=/p/a><a href='/p/b'>")),
            ("<a href=a><a href=//other/a><a href=http://h:12/><a href=/p/a>", None),
            ("<p title=/a>an href=/a</p><a href=", None),
        ] {
            assert_eq!(links.page(page.as_bytes()), expected.unwrap_or(page).as_bytes(), "{page}");
        }
    }

    #[tokio::test]
    async fn a_page_past_the_limit_is_not_rewritten() {
        let page = format!("<a href=/a>{}", " ".repeat(16 << 20));
        let html = || Response::builder().header(CONTENT_TYPE, "text/html");
        let declared = html().header(CONTENT_LENGTH, page.len()).body(Body::from(page.clone()));
        let passed = rewrite(declared.unwrap(), "/p", "h:1").await.unwrap().into_body();
        let passed = axum::body::to_bytes(passed, usize::MAX).await.unwrap();
        assert_eq!((passed.len(), &passed[..11]), (page.len(), &b"<a href=/a>"[..]));

        let undeclared = html().body(Body::from(page)).unwrap();
        let refusal = rewrite(undeclared, "/p", "h:1").await.unwrap_err();
        assert_eq!(refusal.code, 503);
        assert!(refusal.message.contains("16777216 bytes"), "{}", refusal.message);
    }
}
