//! Renewal of an existing leaf: a new certificate with the same contents and a new key.

use std::path::{Path, PathBuf};

use time::OffsetDateTime;

use super::authority::ClusterAuthority;
use super::bundle::Bundle;
use super::files::new_key;
use super::layout::Layout;
use super::leaves::LeafSpec;
use super::request::request_again;
use super::settings::{Settings, Validity};
use crate::error::Error;
use crate::files::{pair_paths, write_private, write_public};
use crate::rotation::Lock;
use crate::x509::{KeyAlgorithm, PrivateKey};

/// Outcome of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    Renewed(Validity),
    /// There is no certificate to renew.
    Missing,
    /// The authority is externally managed: it has to be signed there.
    External,
}

/// Options of a renewal.
#[derive(Clone, Debug, Default)]
pub struct RenewalOptions {
    /// None keeps the algorithm of the present key.
    pub key_algorithm: Option<KeyAlgorithm>,
    /// None uses the cluster's lifetime.
    pub lifetime: Option<time::Duration>,
}

/// Renews the leaf of `spec` with the same subject, names and usages and a new key. Processes that
/// follow the files use it from then on; the old certificate stays valid until it expires.
pub fn renew(layout: &Layout, spec: &LeafSpec, options: &RenewalOptions) -> Result<Renewal, Error> {
    let defaults = Settings::default();
    let settings =
        Settings { leaf_lifetime: options.lifetime.unwrap_or(defaults.leaf_lifetime), ..defaults };
    // A running cluster maintains the same files.
    let _lock = Lock::take(&layout.pki)?;
    let Some(present) = Present::read(layout, spec)? else { return Ok(Renewal::Missing) };
    let authority = ClusterAuthority::read(&layout.pki, spec.authority, &settings)?;
    let Some(authority) = authority else {
        let (path, _) = pair_paths(&layout.pki, spec.authority.path());
        return Err(Error::not_found(&path));
    };
    if authority.is_external() {
        return Ok(Renewal::External);
    }
    authority.check(OffsetDateTime::now_utc())?;
    let algorithm = options.key_algorithm.or(present.key_algorithm);
    let algorithm = algorithm.unwrap_or(settings.key_algorithm);
    let pair = authority.reissue(present.file.first(), algorithm)?;
    layout.put(spec, &authority, &pair)?;
    let anew = Bundle::parse(&pair.certificate).map_err(|error| Error::sign(spec.name, error))?;
    Ok(Renewal::Renewed(Validity::of(anew.first())))
}

/// Writes a new key and a request with the contents of the present certificate of `spec` into
/// `directory`, as `NAME.key` and `NAME.csr`, to be signed elsewhere. `None` if there is no certificate.
pub fn write_renewal_request(
    layout: &Layout,
    spec: &LeafSpec,
    options: &RenewalOptions,
    directory: &Path,
    force: bool,
) -> Result<Option<PathBuf>, Error> {
    let Some(present) = Present::read(layout, spec)? else { return Ok(None) };
    let key_path = directory.join(format!("{}.key", spec.name));
    let request_path = directory.join(format!("{}.csr", spec.name));
    if !force {
        Error::refuse_existing([&key_path, &request_path])?;
    }
    let algorithm = options.key_algorithm.or(present.key_algorithm).unwrap_or_default();
    let (key, key_pem) = new_key(algorithm, spec.name)?;
    let request = request_again(present.file.first(), &key)?;
    write_private(&key_path, key_pem.as_bytes())?;
    write_public(&request_path, request.as_bytes())?;
    Ok(Some(request_path))
}

struct Present {
    file: Bundle,
    key_algorithm: Option<KeyAlgorithm>,
}

impl Present {
    fn read(layout: &Layout, spec: &LeafSpec) -> Result<Option<Self>, Error> {
        let found = layout.find(spec)?;
        let Some(certificate) = found.certificate else { return Ok(None) };
        let file = Bundle::of_file(&layout.of(spec), &certificate)?;
        let key = found.key.and_then(|key| PrivateKey::from_pem(&key).ok());
        Ok(Some(Self { file, key_algorithm: key.map(|key| key.algorithm()) }))
    }
}
