//! The signer of a command: a local authority or a remote server.

use anyhow::Context;
use time::OffsetDateTime;

use crate::command::Call;
use crate::failure::Usage;
use crate::flag::{Flag, catalog};
use crate::log;
use crate::runtime::block_on;
use crate::sign::{SignRequest, check_issuer};
use crate::signer::Signer;

/// Flags of all commands that sign.
pub(super) const FLAGS: [Flag; 12] = [
    catalog::CA,
    catalog::CA_KEY,
    catalog::CONFIG,
    catalog::PROFILE,
    catalog::HOSTNAME,
    catalog::CRL,
    catalog::REMOTE,
    catalog::LABEL,
    catalog::TLS_REMOTE_CA,
    catalog::MUTUAL_TLS_CLIENT_CERT,
    catalog::MUTUAL_TLS_CLIENT_KEY,
    catalog::DB_CONFIG,
];

/// A command's own flags followed by [`FLAGS`]. `ALL` is their number.
pub(super) const fn with_signing<const OWN: usize, const ALL: usize>(
    own: [Flag; OWN],
) -> [Flag; ALL] {
    let mut all = [FLAGS[0]; ALL];
    let mut position = 0;
    while position < ALL {
        all[position] = if position < OWN { own[position] } else { FLAGS[position - OWN] };
        position += 1;
    }
    all
}

/// The signer for the call's profile: `-remote`, then the profile's remote, then `-ca` and `-ca-key`.
/// Errors are found here, before a key is generated.
pub(super) fn open(call: &Call<'_>) -> anyhow::Result<Signer> {
    let database = match call.flags.text(catalog::DB_CONFIG) {
        Some(_) => Some(block_on(call.database())?),
        None => None,
    };
    let signer = Signer::from_flags(&call.flags, database)?;
    let profile = signer.profile(call.flags.text(catalog::PROFILE).unwrap_or_default())?;
    if signer.remote.is_some() || profile.remote.is_some() {
        return Ok(signer);
    }
    let Some(certificate) = call.flags.text(catalog::CA) else {
        return Err(Usage::error("need a CA certificate (provide one with -ca)"));
    };
    let Some(issuer) = &signer.issuer else {
        return Err(Usage::error("need a CA key (provide one with -ca-key)"));
    };
    check_issuer(issuer.certificate(), OffsetDateTime::now_utc())
        .with_context(|| certificate.to_owned())?;
    Ok(signer)
}

/// Issues a certificate and returns its PEM. It is recorded in the database of `-db-config`.
pub(super) fn issue(signer: &Signer, sign_request: &SignRequest) -> anyhow::Result<String> {
    block_on(async { Ok(signer.issue(sign_request, OffsetDateTime::now_utc()).await?) })
}

/// Warns of a certificate without hosts, as CFSSL does.
pub(super) fn warn_of_missing_hosts(no_hosts: bool) {
    if no_hosts {
        log::warning!(
            "This certificate lacks a \"hosts\" field: clients will not accept it from a server. \
             (CA/Browser Forum's Baseline Requirements, section 10.2.3, require a name or an address.)"
        );
    }
}
