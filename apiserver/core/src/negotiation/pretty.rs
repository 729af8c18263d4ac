//! Indentation of JSON responses for people: with `?pretty=true`, and for browsers, curl and wget.

use axum::body::Body;
use futures::StreamExt;
use http::header::{CONTENT_LENGTH, USER_AGENT};
use http::{HeaderMap, Response};

use super::encode::is_json;

/// True if the client asks for indented JSON, by the query's `pretty` or, without it, by what it is.
pub fn wants_pretty(query: Option<&str>, headers: &HeaderMap) -> bool {
    if let Some(asked) = query.filter(|asked| !asked.is_empty()) {
        return base::text::parse_bool(asked) == Some(true);
    }
    let agent = headers.get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    ["curl", "Wget", "Mozilla/5.0"].iter().any(|tool| agent.starts_with(tool))
}

/// Indents a JSON response while it is sent. Responses of other types stay as they are.
pub fn indent(response: Response<Body>) -> Response<Body> {
    if !is_json(&response) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.remove(CONTENT_LENGTH);
    let mut indenter = Indenter::default();
    let body = body.into_data_stream().map(move |part| part.map(|part| indenter.feed(&part)));
    Response::from_parts(parts, Body::from_stream(body))
}

/// Indents valid JSON as Go does: two blanks a level, nothing between the brackets of an empty
/// object or list.
#[derive(Default)]
struct Indenter {
    depth: usize,
    in_string: bool,
    /// The previous byte was a backslash within a string.
    escaped: bool,
    /// A bracket was opened and nothing followed yet.
    opened: bool,
}

impl Indenter {
    fn feed(&mut self, json: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(json.len() * 2);
        for byte in json {
            if self.in_string {
                out.push(*byte);
                self.in_string = *byte != b'"' || self.escaped;
                self.escaped = *byte == b'\\' && !self.escaped;
                continue;
            }
            match byte {
                b' ' | b'\n' | b'\r' | b'\t' => continue,
                b'}' | b']' => {
                    self.depth = self.depth.saturating_sub(1);
                    if !std::mem::take(&mut self.opened) {
                        self.line(&mut out);
                    }
                    out.push(*byte);
                    continue;
                }
                _ => {}
            }
            if std::mem::take(&mut self.opened) {
                self.line(&mut out);
            }
            out.push(*byte);
            match byte {
                b'"' => self.in_string = true,
                b'{' | b'[' => {
                    self.depth += 1;
                    self.opened = true;
                }
                b',' => self.line(&mut out),
                b':' => out.push(b' '),
                _ => {}
            }
        }
        out
    }

    fn line(&self, out: &mut Vec<u8>) {
        out.push(b'\n');
        out.resize(out.len() + 2 * self.depth, b' ');
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn json_is_indented_as_go_does_in_parts_of_any_size() {
        let value = json!({
            "a": {}, "b": [], "c": [1, -2.5, null, true], "d": {"e\\": "x\"{,:}\\", "f": [[{"g": "ü "}]]},
        });
        let expected = serde_json::to_string_pretty(&value).expect("JSON");
        for text in [value.to_string() + "\n", expected.clone()] {
            for size in [1, 2, 7, 1000] {
                let mut indenter = Indenter::default();
                let parts: Vec<_> =
                    text.as_bytes().chunks(size).map(|part| indenter.feed(part)).collect();
                assert_eq!(String::from_utf8_lossy(&parts.concat()), expected);
            }
        }
    }

    #[test]
    fn people_get_indented_json() {
        let agent = |name: &'static str| {
            HeaderMap::from_iter([(USER_AGENT, http::HeaderValue::from_static(name))])
        };
        assert!(
            wants_pretty(None, &agent("curl/8.5.0"))
                && !wants_pretty(None, &agent("kubectl/v1.33"))
        );
        assert!(
            wants_pretty(Some("true"), &agent("x"))
                && !wants_pretty(Some("false"), &agent("curl/8"))
        );
        assert!(
            !wants_pretty(Some("maybe"), &agent("curl/8"))
                && wants_pretty(Some(""), &agent("curl/8"))
        );
    }
}
