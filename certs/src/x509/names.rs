//! Subject alternative names.

use std::net::IpAddr;

use rcgen::SanType;
use rcgen::string::Ia5String;
use rustls::pki_types::CertificateDer;
use x509_parser::extensions::{GeneralName, SubjectAlternativeName};
use x509_parser::prelude::{FromDer, X509Certificate};
use yasna::{Tag, TagClass};

use super::error::Error;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AlternativeNames {
    pub hosts: Vec<String>,
    pub addresses: Vec<IpAddr>,
    pub emails: Vec<String>,
    pub uris: Vec<String>,
}

impl AlternativeNames {
    /// Classifies CFSSL's `hosts`: each is an IP address, an e-mail address, a URI or otherwise a DNS
    /// name. Empty ones, which are common in example files, are skipped.
    pub fn of_hosts<S: AsRef<str>>(hosts: impl IntoIterator<Item = S>) -> Result<Self, Error> {
        let mut names = Self::default();
        for host in hosts {
            let host = host.as_ref();
            if host.is_empty() {
                continue;
            }
            if !host.is_ascii() || host.bytes().any(|byte| byte.is_ascii_control()) {
                return Err(not_ascii(host));
            }
            if let Ok(address) = host.parse() {
                names.addresses.push(address);
            } else if let Some(email) = email_address(host) {
                names.emails.push(email.to_owned());
            } else if is_uri(host) {
                names.uris.push(host.to_owned());
            } else {
                names.hosts.push(host.to_owned());
            }
        }
        Ok(names)
    }

    /// Names of a verified certificate; none if it cannot be parsed.
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        let Ok((_, certificate)) = X509Certificate::from_der(certificate) else {
            return Self::default();
        };
        let extension = certificate.subject_alternative_name().ok().flatten();
        extension
            .map_or_else(Self::default, |extension| Self::parsed(&extension.value.general_names))
    }

    /// Parses the value of the extension.
    pub(super) fn of_value(value: &[u8]) -> Result<Self, Error> {
        let (_, names) = SubjectAlternativeName::from_der(value)
            .map_err(|error| Error::malformed("list of alternative names", error))?;
        Ok(Self::parsed(&names.general_names))
    }

    pub(super) fn parsed(general_names: &[GeneralName<'_>]) -> Self {
        let mut names = Self::default();
        for name in general_names {
            match name {
                GeneralName::DNSName(host) => names.hosts.push((*host).to_owned()),
                GeneralName::RFC822Name(email) => names.emails.push((*email).to_owned()),
                GeneralName::URI(uri) => names.uris.push((*uri).to_owned()),
                GeneralName::IPAddress(bytes) => {
                    let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
                    let v6 = || <[u8; 16]>::try_from(*bytes).map(IpAddr::from);
                    names.addresses.extend(v4.or_else(|_| v6()));
                }
                _ => {}
            }
        }
        names
    }

    /// True if a certificate with these names is valid for a host name or an address. A wildcard stands for one
    /// whole label, the first.
    pub fn covers(&self, host: &str) -> bool {
        if let Ok(address) = host.parse::<IpAddr>() {
            return self.addresses.iter().any(|own| own.to_canonical() == address.to_canonical());
        }
        let relative = host.strip_suffix('.').unwrap_or(host);
        let wildcard = match relative.split_once('.') {
            Some((label, parent)) if !label.is_empty() => Some(format!("*.{parent}")),
            _ => None,
        };
        let mut spellings = [host, relative].into_iter().chain(wildcard.as_deref());
        !relative.is_empty()
            && spellings.any(|name| self.hosts.iter().any(|own| own.eq_ignore_ascii_case(name)))
    }

    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
            && self.addresses.is_empty()
            && self.emails.is_empty()
            && self.uris.is_empty()
    }

    /// The names in the order in which Go writes them.
    pub(super) fn to_rcgen(&self) -> Result<Vec<SanType>, Error> {
        let ascii = |name: &str| Ia5String::try_from(name).map_err(|_| not_ascii(name));
        (self.hosts.iter().map(|host| ascii(host).map(SanType::DnsName)))
            .chain(self.emails.iter().map(|email| ascii(email).map(SanType::Rfc822Name)))
            .chain(self.addresses.iter().map(|address| Ok(SanType::IpAddress(*address))))
            .chain(self.uris.iter().map(|uri| ascii(uri).map(SanType::URI)))
            .collect()
    }
}

fn not_ascii(host: &str) -> Error {
    Error::Unusable {
        field: "a host",
        value: host.to_owned(),
        reason: "names in a certificate are ASCII: write it as punycode (xn--…)",
    }
}

pub(super) fn context(tag_number: u64) -> Tag {
    Tag { tag_class: TagClass::ContextSpecific, tag_number }
}

/// `user@host`, or that in `Name <user@host>`.
fn email_address(host: &str) -> Option<&str> {
    let address = match host.strip_suffix('>') {
        Some(named) => named.split_once('<')?.1,
        None => host,
    };
    let (user, domain) = address.rsplit_once('@')?;
    let plain = |text: &str| {
        !text.is_empty() && !text.contains([' ', '/', ':', '@', '<', '>', '(', ')', ',', '"'])
    };
    (plain(user) && plain(domain)).then_some(address)
}

/// A scheme and a colon, or an absolute path.
fn is_uri(host: &str) -> bool {
    if host.starts_with('/') {
        return true;
    }
    host.split_once(':').is_some_and(|(scheme, _)| {
        scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_sorted_out_as_cfssl_does() {
        let rows: [(&str, &str); 10] = [
            ("example.org", "dns"),
            ("*.example.org", "dns"),
            ("localhost", "dns"),
            ("10.0.0.1", "address"),
            ("::1", "address"),
            ("a@example.org", "email"),
            ("A Name <a@example.org>", "email"),
            ("spiffe://cluster.local/ns/default", "uri"),
            ("urn:example:a", "uri"),
            ("", "nothing"),
        ];
        for (host, kind) in rows {
            let names = AlternativeNames::of_hosts([host]).expect(host);
            let found = match (&names.hosts[..], &names.addresses[..], &names.emails[..]) {
                ([_], [], []) => "dns",
                ([], [_], []) => "address",
                ([], [], [email]) => {
                    assert_eq!(email, "a@example.org");
                    "email"
                }
                _ if names.uris == [host] => "uri",
                _ => "nothing",
            };
            assert_eq!(found, kind, "{host}");
        }
        assert!(AlternativeNames::of_hosts(["bücher.example"]).is_err());
    }
}
