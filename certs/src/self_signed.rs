//! Self-signed server certificates, for etcd's `--auto-tls`.

use std::path::Path;

use time::{Duration, OffsetDateTime};

use crate::authority;
use crate::cluster::Validity;
use crate::error::Error;
use crate::files::{write_private, write_public};
use crate::from_files::PairFiles;
use crate::x509::{
    AlternativeNames, ExtendedKeyUsage, KeyAlgorithm, KeyUsage, Subject, Template, oid,
};

const DAYS_PER_YEAR: i64 = 365;
const SUBJECT: &str = "a self-signed certificate";

/// The pair in `directory` (`cert.pem`, `key.pem`, as in etcd), generated if either file is missing.
pub fn self_signed(directory: &Path, hosts: &[String], years: u32) -> Result<PairFiles, Error> {
    let files =
        PairFiles { certificate: directory.join("cert.pem"), key: directory.join("key.pem") };
    self_signed_at(files, hosts, years)
}

/// The same in files of any name. `hosts` are names or addresses. Clients can trust the certificate
/// itself as the authority.
pub fn self_signed_at(files: PairFiles, hosts: &[String], years: u32) -> Result<PairFiles, Error> {
    if files.certificate.exists() && files.key.exists() {
        return Ok(files);
    }
    let names = AlternativeNames::of_hosts(hosts).map_err(|error| Error::sign(SUBJECT, error))?;
    let pair = authority::self_signed(&template(names, years), KeyAlgorithm::default(), SUBJECT)?;
    write_private(&files.key, pair.key.as_bytes())?;
    write_public(&files.certificate, pair.certificate.as_bytes())?;
    Ok(files)
}

/// A leaf, not an authority as in etcd: clients that use webpki refuse authorities as servers.
fn template(names: AlternativeNames, years: u32) -> Template {
    let lifetime = Duration::days(DAYS_PER_YEAR * i64::from(years));
    let validity = Validity::starting(OffsetDateTime::now_utc(), lifetime);
    let mut subject = Subject::default();
    subject.push(oid::organization(), ["coracle"]);
    Template {
        alternative_names: names,
        key_usages: KeyUsage::DigitalSignature.into(),
        extended_key_usages: vec![ExtendedKeyUsage::ServerAuth, ExtendedKeyUsage::ClientAuth],
        ..Template::new(subject, validity.not_before, validity.not_after)
    }
}
