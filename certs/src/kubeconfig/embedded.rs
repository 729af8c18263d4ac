//! Kubeconfigs with an embedded client certificate, and replacing that certificate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::read::{CurrentContext, decode_pem};
use crate::files::Pair;

/// Certificates inside the current context of a kubeconfig.
pub struct Embedded {
    text: String,
    written: Written,
    pub server: String,
    /// PEM; empty if the kubeconfig has none.
    pub authorities: String,
    pub pair: Pair,
}

/// The base64 fields as written in the text.
struct Written {
    authorities: Option<String>,
    certificate: String,
    key: String,
}

impl std::fmt::Debug for Embedded {
    /// The key is never printed.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Embedded").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Embedded {
    /// Parses the current context. Its user must have an embedded certificate and key.
    pub fn parse(text: &str) -> Result<Self, String> {
        let CurrentContext { cluster, user } = CurrentContext::parse(text)?;
        let certificate = user
            .client_certificate_data
            .ok_or_else(|| "its user has no client-certificate-data".to_owned())?;
        let key =
            user.client_key_data.ok_or_else(|| "its user has no client-key-data".to_owned())?;
        let authorities = cluster.certificate_authority_data;
        let roots = authorities.as_deref();
        let roots = roots.map(|data| decode_pem("certificate-authority-data", data)).transpose()?;
        Ok(Self {
            text: text.to_owned(),
            server: cluster.server.unwrap_or_default(),
            authorities: roots.unwrap_or_default(),
            pair: Pair {
                certificate: decode_pem("client-certificate-data", &certificate)?,
                key: decode_pem("client-key-data", &key)?,
            },
            written: Written { authorities, certificate, key },
        })
    }

    /// The same text with another certificate and key and, if it has any, other authorities. All other
    /// contents and the formatting stay.
    pub fn replaced(&self, pair: &Pair, authorities: &str) -> String {
        let text = replace_data(&self.text, &self.written.certificate, &pair.certificate);
        let text = replace_data(&text, &self.written.key, &pair.key);
        match &self.written.authorities {
            Some(written) => replace_data(&text, written, authorities),
            None => text,
        }
    }
}

/// Replaces all occurrences of the base64 text `old` by the encoding of `new`. In the text it may be
/// wrapped over several lines.
fn replace_data(text: &str, old: &str, new: &str) -> String {
    let old: String = old.split_whitespace().collect();
    let new = STANDARD.encode(new);
    if old.is_empty() || text.contains(&old) {
        return text.replace(&old, &new);
    }
    let mut replaced = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(next) = rest.chars().next() {
        match wrapped_len(rest, &old) {
            Some(length) => {
                replaced.push_str(&new);
                rest = &rest[length..];
            }
            None => {
                replaced.push(next);
                rest = &rest[next.len_utf8()..];
            }
        }
    }
    replaced
}

/// Length of the beginning of `text` that equals `data` without whitespace.
fn wrapped_len(text: &str, data: &str) -> Option<usize> {
    let mut expected = data.bytes();
    let mut next = expected.next()?;
    for (position, byte) in text.bytes().enumerate() {
        if byte == next {
            match expected.next() {
                Some(following) => next = following,
                None => return Some(position + 1),
            }
        } else if position == 0 || !byte.is_ascii_whitespace() {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubeconfig::kubeconfig;

    fn pair(number: u8) -> Pair {
        Pair { certificate: format!("certificate {number}"), key: format!("key {number}") }
    }

    #[test]
    fn a_written_kubeconfig_is_read() {
        let text = kubeconfig("coracle", "https://127.0.0.1:6443", "authorities", &pair(1));
        let read = Embedded::parse(&text).expect("a kubeconfig");
        assert_eq!(read.server, "https://127.0.0.1:6443");
        assert_eq!(read.authorities, "authorities");
        assert_eq!(read.pair.certificate, "certificate 1");
        assert_eq!(read.pair.key, "key 1");
        assert!(!format!("{read:?}").contains("key 1"));
        let error =
            Embedded::parse(&text.replace("client-key-data", "token")).expect_err("refused");
        assert!(error.contains("client-key-data"), "{error}");
    }

    #[test]
    fn only_the_certificates_are_replaced() {
        let text = kubeconfig("coracle", "https://127.0.0.1:6443", "old", &pair(1));
        let text = text.replace("kind: Config", "kind: Config # of mine");
        let key = STANDARD.encode("key 1");
        let wrapped = text.replace(&key, &format!(">-\n      {}\n      {}", &key[..4], &key[4..]));
        for text in [text, wrapped] {
            let replaced = Embedded::parse(&text).expect("a kubeconfig").replaced(&pair(2), "new");
            assert!(replaced.contains("# of mine"));
            let read = Embedded::parse(&replaced).expect("a kubeconfig");
            assert_eq!((read.pair.key.as_str(), read.authorities.as_str()), ("key 2", "new"));
            assert_eq!(read.pair.certificate, "certificate 2");
        }
    }
}
