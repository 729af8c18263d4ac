//! Extensions as bytes, and the encoding of those that rcgen lacks.

use x509_parser::extensions::X509Extension;
use x509_parser::prelude::FromDer;
use yasna::DERWriter;

use super::error::Error;
use super::identifier::{ObjectIdentifier, oid};
use super::names::context;
use super::usage::ExtendedKeyUsage;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extension {
    pub identifier: ObjectIdentifier,
    pub critical: bool,
    pub value: Vec<u8>,
}

/// The basic constraints extension.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BasicConstraints {
    pub is_authority: bool,
    pub path_len: Option<u32>,
}

impl Extension {
    pub(super) fn parsed(extension: &X509Extension<'_>) -> Self {
        Self {
            identifier: ObjectIdentifier::from_bytes(extension.oid.as_bytes()),
            critical: extension.critical,
            value: extension.value.to_vec(),
        }
    }

    /// None if rcgen cannot write the identifier.
    pub(super) fn to_rcgen(&self) -> Option<rcgen::CustomExtension> {
        let arcs = self.identifier.to_rcgen()?;
        let mut custom = rcgen::CustomExtension::from_oid_content(&arcs, self.value.clone());
        custom.set_criticality(self.critical);
        Some(custom)
    }

    pub(super) fn write(&self, writer: DERWriter<'_>) {
        writer.write_sequence(|writer| {
            self.identifier.write(writer.next());
            if self.critical {
                writer.next().write_bool(true);
            }
            writer.next().write_bytes(&self.value);
        });
    }

    /// `CA:TRUE`, with a path length or none, or `CA:FALSE`.
    pub fn basic_constraints(constraints: BasicConstraints) -> Self {
        let value = yasna::construct_der(|writer| {
            writer.write_sequence(|writer| {
                if constraints.is_authority {
                    writer.next().write_bool(true);
                    if let Some(path_len) = constraints.path_len {
                        writer.next().write_u32(path_len);
                    }
                }
            });
        });
        Self { identifier: oid::basic_constraints(), critical: true, value }
    }

    /// Parses a basic constraints extension. CFSSL's requests have a path length of -1 for none.
    pub fn as_basic_constraints(&self) -> Result<BasicConstraints, Error> {
        let parsed = yasna::parse_der(&self.value, |reader| {
            reader.read_sequence(|reader| {
                let is_authority = reader.read_optional(|reader| reader.read_bool())?;
                let path_len = reader.read_optional(|reader| reader.read_i64())?;
                Ok(BasicConstraints {
                    is_authority: is_authority.unwrap_or(false),
                    path_len: path_len.and_then(|length| u32::try_from(length).ok()),
                })
            })
        });
        parsed.map_err(|error| Error::malformed("basic constraints extension", error))
    }

    /// `id-pkix-ocsp-nocheck` for an OCSP responder's certificate.
    pub fn ocsp_no_check() -> Self {
        Self { identifier: oid::ocsp_no_check(), critical: false, value: vec![5, 0] }
    }

    /// Allows delegated credentials (RFC 9345).
    pub fn delegation_usage() -> Self {
        Self { identifier: oid::delegation_usage(), critical: false, value: vec![5, 0] }
    }

    /// For usages whose identifiers rcgen cannot write.
    pub(super) fn extended_key_usage(usages: &[ExtendedKeyUsage]) -> Self {
        let value = yasna::construct_der(|writer| {
            writer.write_sequence(|writer| {
                usages.iter().for_each(|usage| usage.identifier().write(writer.next()));
            });
        });
        Self { identifier: oid::extended_key_usage(), critical: false, value }
    }

    pub(super) fn authority_information(ocsp: &[String], issuers: &[String]) -> Option<Self> {
        if ocsp.is_empty() && issuers.is_empty() {
            return None;
        }
        let value = yasna::construct_der(|writer| {
            writer.write_sequence(|writer| {
                let ocsp = ocsp.iter().map(|url| (oid::ocsp_access(), url));
                let issuers = issuers.iter().map(|url| (oid::issuer_access(), url));
                for (method, url) in ocsp.chain(issuers) {
                    writer.next().write_sequence(|writer| {
                        method.write(writer.next());
                        write_uri(writer.next(), url);
                    });
                }
            });
        });
        Some(Self { identifier: oid::authority_information_access(), critical: false, value })
    }
}

/// Writes a non-critical extension.
pub(super) fn write_extension(writer: DERWriter<'_>, id: &ObjectIdentifier, value: &[u8]) {
    Extension { identifier: id.clone(), critical: false, value: value.to_vec() }.write(writer);
}

fn write_uri(writer: DERWriter<'_>, uri: &str) {
    const URI: u64 = 6;
    writer.write_tagged_implicit(context(URI), |writer| writer.write_bytes(uri.as_bytes()));
}

/// Parses the extension attribute of a request: a SET with one SEQUENCE OF Extension.
pub(super) fn parse_requested(der: &[u8]) -> Result<Vec<Extension>, Error> {
    let elements = yasna::parse_der(der, |reader| {
        reader.read_set(|reader| {
            reader
                .next(&[yasna::tags::TAG_SEQUENCE])?
                .collect_sequence_of(|reader| reader.read_der())
        })
    });
    let elements =
        elements.map_err(|error| Error::malformed("list of requested extensions", error))?;
    let parsed = elements.iter().map(|element| {
        let (_, extension) = X509Extension::from_der(element)
            .map_err(|error| Error::malformed("requested extension", error))?;
        Ok(Extension::parsed(&extension))
    });
    parsed.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn basic_constraints_round_trip() {
        let rows = [(true, Some(0)), (true, Some(3)), (true, None), (false, None)];
        for (is_authority, path_len) in rows {
            let constraints = BasicConstraints { is_authority, path_len };
            let extension = Extension::basic_constraints(constraints);
            assert_eq!(extension.as_basic_constraints(), Ok(constraints));
        }
        let cfssl = Extension {
            identifier: oid::basic_constraints(),
            critical: true,
            value: vec![0x30, 6, 1, 1, 0xff, 2, 1, 0xff],
        };
        let unlimited = BasicConstraints { is_authority: true, path_len: None };
        assert_eq!(cfssl.as_basic_constraints(), Ok(unlimited));
    }
}
