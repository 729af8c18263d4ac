//! Signing requests by a profile.

mod refusal;
mod request;
mod template;
#[cfg(test)]
mod template_test;

pub(crate) use refusal::Refusal;
pub(crate) use request::{SignRequest, SubjectOverride, split_hosts};
pub(crate) use template::{check_issuer, rounded, template};

use certs::x509::{Certificate, Issuer};
use time::OffsetDateTime;

use crate::config::SigningConfig;
use crate::log;

/// Signs with a local authority.
pub(crate) fn sign_locally(
    sign_request: &SignRequest,
    config: &SigningConfig,
    issuer: &Issuer,
    now: OffsetDateTime,
) -> Result<Certificate, Refusal> {
    check_issuer(issuer.certificate(), now)?;
    let template = template(sign_request, config, Some(issuer.certificate()), now)?;
    if template.not_after > issuer.certificate().not_after() {
        log::warning!(
            "the certificate outlives its CA, which expires at {}",
            issuer.certificate().not_after()
        );
    }
    let certificate = issuer.sign(&template, sign_request.csr.public_key_der())?;
    log::info!("signed certificate with serial number {}", certificate.serial());
    Ok(certificate)
}
