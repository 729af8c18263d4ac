//! Contents of a certificate, from the profile and the parts of the request that it allows.

use certs::x509::{AlternativeNames, Certificate, Extension, Subject, Template, oid};
use time::{Duration, OffsetDateTime};

use super::refusal::Refusal;
use super::request::SignRequest;
use crate::config::{Profile, SigningConfig};

/// Certificates start slightly in the past to allow for clock skew.
const BACKDATE: Duration = Duration::minutes(5);

/// Fails if a certificate cannot issue others now.
pub(crate) fn check_issuer(issuer: &Certificate, now: OffsetDateTime) -> Result<(), Refusal> {
    if issuer.not_after() < now {
        return Err(Refusal::IssuerExpired { not_after: issuer.not_after() });
    }
    if issuer.not_before() > now {
        return Err(Refusal::IssuerEarly { not_before: issuer.not_before() });
    }
    // Roots older than X.509 version 3 have no basic constraints.
    if !issuer.is_authority() && !issuer.extensions().is_empty() {
        return Err(Refusal::NotAnAuthority);
    }
    Ok(())
}

/// The template for a sign request. `issuer` is none for a self-signed certificate.
pub(crate) fn template(
    sign_request: &SignRequest,
    config: &SigningConfig,
    issuer: Option<&Certificate>,
    now: OffsetDateTime,
) -> Result<Template, Refusal> {
    let profile = config.profile_to_sign_with(&sign_request.profile)?;
    let default = &config.default;
    check_authority(sign_request, profile, issuer)?;
    let (not_before, not_after) = validity(sign_request, profile, default, now)?;
    let mut template = Template::new(subject(sign_request, profile), not_before, not_after);
    template.alternative_names = names(sign_request, profile)?;
    check_whitelist(&template, profile)?;
    if profile.key_usages.is_empty() && profile.extended_key_usages.is_empty() {
        return Err(Refusal::NoUsages { profile: profile.name.clone() });
    }
    if profile.client_provides_serial_numbers {
        let missing = || Refusal::SerialMissing { profile: profile.name.clone() };
        template.serial = Some(sign_request.serial.clone().ok_or_else(missing)?);
    }
    template.key_usages = profile.key_usages;
    template.extended_key_usages = profile.extended_key_usages.clone();
    template.authority = profile.authority;
    if template.authority.is_some() {
        // As in CFSSL, an authority keeps only the IP addresses of its alternative names.
        let addresses = std::mem::take(&mut template.alternative_names.addresses);
        template.alternative_names = AlternativeNames { addresses, ..Default::default() };
    }
    let url = |asked: Option<&String>, own: &Option<String>, default: &Option<String>| {
        asked.or(own.as_ref()).or(default.as_ref()).cloned().into_iter().collect()
    };
    template.crl_urls = url(sign_request.crl_url.as_ref(), &profile.crl_url, &default.crl_url);
    template.ocsp_urls = url(None, &profile.ocsp_url, &default.ocsp_url);
    let issuer_urls = profile.issuer_urls.as_ref().or(default.issuer_urls.as_ref());
    template.issuer_urls = issuer_urls.cloned().unwrap_or_default();
    template.policies = profile.policies.clone();
    template.extra_extensions = extensions(sign_request, profile)?;
    Ok(template)
}

fn check_authority(
    sign_request: &SignRequest,
    profile: &Profile,
    issuer: Option<&Certificate>,
) -> Result<(), Refusal> {
    let asked = sign_request.csr.basic_constraints()?.unwrap_or_default();
    // With a whitelist the request's extensions are ignored.
    if asked.is_authority && profile.authority.is_none() && profile.csr_whitelist.is_none() {
        return Err(Refusal::Authority { profile: profile.name.clone() });
    }
    let Some(authority) = profile.authority else { return Ok(()) };
    let Some(path_len) = issuer.and_then(Certificate::path_len) else { return Ok(()) };
    let deepest = [authority.path_len, asked.path_len].into_iter().flatten().max();
    if path_len == 0 || deepest.is_some_and(|deepest| deepest >= path_len) {
        return Err(Refusal::PathLength { path_len });
    }
    Ok(())
}

fn subject(sign_request: &SignRequest, profile: &Profile) -> Subject {
    let requested = match profile.csr_whitelist {
        Some(whitelist) if !whitelist.subject => Subject::default(),
        _ => sign_request.csr.subject().clone(),
    };
    match &sign_request.subject {
        Some(replacement) => replacement.complete(&requested),
        None => requested,
    }
}

fn names(sign_request: &SignRequest, profile: &Profile) -> Result<AlternativeNames, Refusal> {
    if let Some(hosts) = &sign_request.hosts {
        return Ok(AlternativeNames::of_hosts(hosts)?);
    }
    let mut names = sign_request.csr.alternative_names().clone();
    if let Some(whitelist) = profile.csr_whitelist {
        let keep = [
            (whitelist.dns_names, &mut names.hosts),
            (whitelist.email_addresses, &mut names.emails),
            (whitelist.uris, &mut names.uris),
        ];
        for (kept, list) in keep {
            if !kept {
                list.clear();
            }
        }
        if !whitelist.ip_addresses {
            names.addresses.clear();
        }
    }
    Ok(names)
}

/// As in CFSSL, all names except IP addresses must match, and an empty match counts.
fn check_whitelist(template: &Template, profile: &Profile) -> Result<(), Refusal> {
    let Some(pattern) = &profile.name_whitelist else { return Ok(()) };
    let names = &template.alternative_names;
    let all = template.subject.common_name().into_iter();
    let all = all.chain(names.hosts.iter().map(String::as_str));
    let all = all.chain(names.emails.iter().map(String::as_str));
    let mut all = all.chain(names.uris.iter().map(String::as_str));
    match all.find(|name| !pattern.is_match(name)) {
        Some(name) => {
            Err(Refusal::Whitelist { profile: profile.name.clone(), name: name.to_owned() })
        }
        None => Ok(()),
    }
}

/// Rounds to the nearest minute, as CFSSL does.
pub(crate) fn rounded(now: OffsetDateTime) -> OffsetDateTime {
    let half_up = now + Duration::seconds(30);
    half_up
        - Duration::seconds(half_up.second().into())
        - Duration::nanoseconds(half_up.nanosecond().into())
}

fn validity(
    sign_request: &SignRequest,
    profile: &Profile,
    default: &Profile,
    now: OffsetDateTime,
) -> Result<(OffsetDateTime, OffsetDateTime), Refusal> {
    let not_before = sign_request.not_before.or(profile.not_before);
    let backdate = profile.backdate.unwrap_or(BACKDATE);
    let not_before = not_before.unwrap_or_else(|| rounded(now).saturating_sub(backdate));
    let expiry = profile.expiry.or(default.expiry).unwrap_or_default();
    let not_after =
        sign_request.not_after.or(profile.not_after).unwrap_or(not_before.saturating_add(expiry));
    if not_after <= now || not_after <= not_before {
        return Err(Refusal::Expired { profile: profile.name.clone(), not_after });
    }
    Ok((not_before, not_after))
}

fn extensions(sign_request: &SignRequest, profile: &Profile) -> Result<Vec<Extension>, Refusal> {
    let mut extensions = Vec::new();
    if profile.csr_whitelist.is_none() {
        let requested = sign_request.csr.extensions().iter();
        extensions.extend(
            requested.filter(|extension| is_copied(extension, sign_request, profile)).cloned(),
        );
    }
    for extension in &sign_request.extensions {
        if !profile.allowed_extensions.contains(&extension.identifier) {
            return Err(Refusal::Extension {
                profile: profile.name.clone(),
                identifier: extension.identifier.to_string(),
            });
        }
        extensions.push(extension.clone());
    }
    if profile.ocsp_no_check {
        extensions.push(Extension::ocsp_no_check());
    }
    Ok(extensions)
}

/// True if an extension of the request is copied: delegation always, others if the profile allows it.
/// Basic constraints are never copied, nor are alternative names if hosts are given.
fn is_copied(extension: &Extension, sign_request: &SignRequest, profile: &Profile) -> bool {
    let identifier = &extension.identifier;
    if *identifier == oid::delegation_usage() {
        return true;
    }
    let is_names = *identifier == oid::subject_alternative_name();
    let names_are_decided = sign_request.hosts.is_some() || profile.authority.is_some();
    profile.copy_extensions
        && *identifier != oid::basic_constraints()
        && !(is_names && names_are_decided)
}
