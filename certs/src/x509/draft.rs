//! What rcgen has signed, with amendments for the fields that it cannot express.
//!
//! A draft whose fields are all as wanted is the result. Otherwise the fields are replaced and it is
//! signed again, so there is no second encoder of whole certificates.

use std::collections::HashSet;

use yasna::{construct_der, parse_der};

use super::error::Error;
use super::extensions::Extension;
use super::key::PrivateKey;
use super::names::context;

/// Positions in the signed part, by RFC 5280 and RFC 2986.
pub(super) mod field {
    pub const CERTIFICATE_ISSUER: usize = 3;
    pub const CERTIFICATE_SUBJECT: usize = 5;
    pub const CERTIFICATE_KEY: usize = 6;
    pub const CERTIFICATE_EXTENSIONS: usize = 7;
    pub const LIST_ISSUER: usize = 2;
    pub const REQUEST_SUBJECT: usize = 1;
}

/// A certificate, request or revocation list.
pub(super) struct Draft {
    /// rcgen's output, until a field changes.
    pub(super) unchanged: Option<Vec<u8>>,
    fields: Vec<Vec<u8>>,
}

impl Draft {
    pub(super) fn new(der: &[u8]) -> Result<Self, Error> {
        Ok(Self { unchanged: Some(der.to_vec()), fields: elements(&elements(der)?[0])? })
    }

    pub(super) fn set(&mut self, field: usize, der: Vec<u8>) {
        if self.fields[field] != der {
            self.fields[field] = der;
            self.unchanged = None;
        }
    }

    /// Makes `last` the last extensions of a certificate, and the only ones of their types.
    pub(super) fn set_extensions(&mut self, last: &[Extension]) -> Result<(), Error> {
        let list = parse_der(&self.fields[field::CERTIFICATE_EXTENSIONS], |reader| {
            reader.read_tagged(context(3), |reader| reader.read_der())
        });
        let identifier = |one: &Extension| construct_der(|writer| one.identifier.write(writer));
        let replaced: HashSet<_> = last.iter().map(identifier).collect();
        let mut all = Vec::new();
        for extension in elements(&list.map_err(Error::encode)?)? {
            if !replaced.contains(&elements(&extension)?[0]) {
                all.push(extension);
            }
        }
        all.extend(last.iter().map(|one| construct_der(|writer| one.write(writer))));
        let tagged = construct_der(|writer| {
            writer.write_tagged(context(3), |writer| writer.write_der(&sequence(&all)));
        });
        self.set(field::CERTIFICATE_EXTENSIONS, tagged);
        Ok(())
    }

    /// The DER. `key` is the one that signed the draft.
    pub(super) fn finish(self, key: &PrivateKey) -> Result<Vec<u8>, Error> {
        if let Some(der) = self.unchanged {
            return Ok(der);
        }
        let contents = sequence(&self.fields);
        let signature = key.sign(&contents)?;
        Ok(sequence(&[
            contents,
            construct_der(|writer| key.signature_algorithm().write(writer)),
            construct_der(|writer| writer.write_bitvec_bytes(&signature, signature.len() * 8)),
        ]))
    }
}

fn elements(sequence: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    parse_der(sequence, |reader| reader.collect_sequence_of(|reader| reader.read_der()))
        .map_err(Error::encode)
}

fn sequence(elements: &[Vec<u8>]) -> Vec<u8> {
    construct_der(|writer| {
        writer
            .write_sequence(|writer| elements.iter().for_each(|der| writer.next().write_der(der)));
    })
}
