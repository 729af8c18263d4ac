//! AWS Signature Version 4.

use std::collections::BTreeMap;

use aws_lc_rs::hmac;
use bytes::Bytes;
use local::files::sha256;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::credentials::Credentials;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The canonical form of a path segment or query value.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Signs a request whose URL is canonical: encoded, and with sorted parameters.
pub fn sign(
    request: &mut http::Request<Bytes>,
    credentials: &Credentials,
    region: &str,
    now: jiff::Timestamp,
) -> anyhow::Result<()> {
    let (time, payload) = (now.strftime("%Y%m%dT%H%M%SZ").to_string(), sha256(request.body()));
    let uri = request.uri().clone();
    let mut headers = BTreeMap::from([
        ("host", uri.authority().map_or("", |authority| authority.as_str())),
        ("x-amz-content-sha256", &payload),
        ("x-amz-date", &time),
    ]);
    headers
        .extend(credentials.session_token.as_deref().map(|token| ("x-amz-security-token", token)));
    let names = headers.keys().copied().collect::<Vec<_>>().join(";");
    let lines: String = headers.iter().flat_map(|(name, value)| [name, ":", value, "\n"]).collect();
    let (method, query) = (request.method().as_str(), uri.query().unwrap_or_default());
    let canonical = [method, uri.path(), query, &lines, &names, &payload].join("\n");

    let scope = format!("{}/{region}/s3/aws4_request", now.strftime("%Y%m%d"));
    let message = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256(canonical.as_bytes()));
    let secret = format!("AWS4{}", credentials.secret).into_bytes();
    let signature = scope.split('/').chain([message.as_str()]).fold(secret, |key, part| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec()
    });
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={names}, Signature={}",
        credentials.id,
        data_encoding::HEXLOWER.encode(&signature)
    );
    headers.insert("authorization", &authorization);
    for (name, value) in headers {
        request.headers_mut().insert(name, value.parse()?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected signature is botocore's for the same request.
    #[test]
    fn a_listing_is_signed_as_by_the_sdk() -> anyhow::Result<()> {
        let url = format!("http://127.0.0.1:9000/b?list-type=2&prefix={}", encode("a b/"));
        let mut request = http::Request::get(url).body(Bytes::new())?;
        let keys =
            Credentials { id: "i".into(), secret: "s".into(), session_token: Some("t".into()) };
        sign(&mut request, &keys, "r", "2026-01-02T03:04:05Z".parse()?)?;
        let signature = request.headers()["authorization"].to_str()?.rsplit('=').next();
        assert_eq!(
            signature,
            Some("8a73b43ef5f3132cddae70205206acac52ffd45563077eccdb52de16c8aa62da")
        );
        Ok(())
    }
}
