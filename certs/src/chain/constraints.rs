//! The constraints that an authority puts on the certificates below it (RFC 5280, sections 4.2.1.10 and 4.2.1.11).

use std::net::IpAddr;

use rustls::CertificateError;
use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints};
use x509_parser::oid_registry::OID_X509_EXT_NAME_CONSTRAINTS;

use super::link::{Link, damaged, fields};

/// `chain` begins with the leaf and ends with the root.
pub(super) fn check(
    chain: &[&Link<'_>],
    comparisons_left: &mut usize,
) -> Result<(), CertificateError> {
    for link in &chain[..chain.len() - 1] {
        let policies = link.certificate.policy_constraints().map_err(damaged)?;
        if policies.is_some_and(|policies| policies.value.require_explicit_policy.is_some()) {
            return Err(link.refuse("has requireExplicitPolicy, which is not supported"));
        }
    }
    for (depth, authority) in chain.iter().enumerate().skip(1) {
        let Some(constraints) = name_constraints(authority)? else { continue };
        let base_count = bases(constraints).count();
        for link in &chain[..depth] {
            let names = link.certificate.subject_alternative_name().map_err(damaged)?;
            let mut names = names.iter().flat_map(|names| &names.value.general_names);
            let Some(left) = comparisons_left.checked_sub(names.clone().count() * base_count)
            else {
                return Err(
                    authority.refuse("has too many name constraints for the names below it")
                );
            };
            *comparisons_left = left;
            if let Some(name) = names.find(|name| !allows(constraints, name)) {
                let name = name.to_string();
                return Err(authority.refuse(format_args!("has name constraints against {name:?}")));
            }
        }
    }
    Ok(())
}

/// The permitted and the excluded names.
pub(super) fn bases<'a>(
    constraints: &'a NameConstraints<'a>,
) -> impl Iterator<Item = &'a GeneralName<'a>> {
    let lists = constraints.permitted_subtrees.iter().chain(&constraints.excluded_subtrees);
    lists.flatten().map(|subtree| &subtree.base)
}

/// x509-parser takes a damaged list for an absent one, which would allow every name.
fn name_constraints<'a>(
    authority: &'a Link<'a>,
) -> Result<Option<&'a NameConstraints<'a>>, CertificateError> {
    let certificate = &authority.certificate;
    let Some(parsed) = certificate.name_constraints().map_err(damaged)? else { return Ok(None) };
    let constraints = parsed.value;
    let encoded = certificate.get_extension_unique(&OID_X509_EXT_NAME_CONSTRAINTS);
    let written = encoded.map_err(damaged)?.map_or(0, |extension| fields(extension.value).len());
    let read = constraints.permitted_subtrees.iter().chain(&constraints.excluded_subtrees).count();
    if read > 0 && read == written && bases(constraints).all(is_sound_base) {
        Ok(Some(constraints))
    } else {
        Err(authority.refuse("has damaged name constraints"))
    }
}

fn is_sound_base(base: &GeneralName<'_>) -> bool {
    let is_suffix =
        |text: &str| text.is_empty() || is_domain(text.strip_prefix('.').unwrap_or(text));
    match base {
        GeneralName::DNSName(suffix) | GeneralName::URI(suffix) => is_suffix(suffix),
        GeneralName::RFC822Name(base) => mailbox_domain(base).is_some() || is_suffix(base),
        GeneralName::IPAddress(range) => matches!(range.len(), 8 | 32),
        GeneralName::Invalid(..) => false,
        _ => true,
    }
}

fn allows(constraints: &NameConstraints<'_>, name: &GeneralName<'_>) -> bool {
    let permitted = same_kind(constraints.permitted_subtrees.as_deref(), name);
    let excluded = same_kind(constraints.excluded_subtrees.as_deref(), name);
    let is_comparable = match name {
        GeneralName::DNSName(host) => is_domain(host),
        GeneralName::RFC822Name(mailbox) => mailbox_domain(mailbox).is_some(),
        GeneralName::URI(uri) => uri_host(uri).is_some(),
        GeneralName::IPAddress(address) => matches!(address.len(), 4 | 16),
        // No identity is taken from the other kinds.
        _ => return true,
    };
    is_comparable
        && (permitted.is_empty() || permitted.iter().any(|base| contains(base, name)))
        && !excluded.iter().any(|base| contains(base, name) || wildcard_reaches(name, base))
}

fn same_kind<'a>(
    subtrees: Option<&'a [GeneralSubtree<'a>]>,
    name: &'a GeneralName<'a>,
) -> Vec<&'a GeneralName<'a>> {
    let bases = subtrees.into_iter().flatten().map(|subtree| &subtree.base);
    bases.filter(|base| std::mem::discriminant(*base) == std::mem::discriminant(name)).collect()
}

fn contains(base: &GeneralName<'_>, name: &GeneralName<'_>) -> bool {
    use GeneralName::{DNSName, IPAddress, RFC822Name, URI};
    match (base, name) {
        (DNSName(suffix), DNSName(host)) => is_within(host, suffix),
        (URI(suffix), URI(uri)) => uri_host(uri).is_some_and(|host| is_within(host, suffix)),
        (RFC822Name(base), RFC822Name(mailbox)) => {
            let Some((user, domain)) = mailbox.rsplit_once('@') else { return false };
            match base.rsplit_once('@') {
                Some((only, at)) => only == user && at.eq_ignore_ascii_case(domain),
                None => is_within(domain, base),
            }
        }
        (IPAddress(range), IPAddress(address)) => {
            let (network, mask) = range.split_at(range.len() / 2);
            network.len() == address.len()
                && (0..mask.len()).all(|byte| (network[byte] ^ address[byte]) & mask[byte] == 0)
        }
        _ => false,
    }
}

/// True for `*.example.org` and the base `a.example.org`.
fn wildcard_reaches(name: &GeneralName<'_>, base: &GeneralName<'_>) -> bool {
    let (GeneralName::DNSName(host), GeneralName::DNSName(base)) = (name, base) else {
        return false;
    };
    let parent = |name: &str| name.split_once('.').map(|(_, parent)| parent.to_ascii_lowercase());
    host.starts_with('*') && parent(host).is_some() && parent(host) == parent(base)
}

/// A suffix with a leading dot stands only for the names below it.
fn is_within(host: &str, suffix: &str) -> bool {
    let host = host.to_ascii_lowercase();
    host.strip_suffix(&suffix.to_ascii_lowercase()).is_some_and(|front| {
        suffix.is_empty() || suffix.starts_with('.') || front.is_empty() || front.ends_with('.')
    })
}

fn is_domain(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic()) && !text.split('.').any(str::is_empty)
}

/// `None` also for a quoted user, which has several spellings and could so evade an exclusion.
fn mailbox_domain(mailbox: &str) -> Option<&str> {
    let (user, domain) = mailbox.split_once('@')?;
    let is_plain = !user.is_empty() && !user.contains(['"', '\\']) && !domain.contains('@');
    (is_plain && is_domain(domain)).then_some(domain)
}

/// `None` unless the URI has a host name in plain spelling.
fn uri_host(uri: &str) -> Option<&str> {
    let (_, rest) = uri.split_once(':')?;
    let authority = rest.strip_prefix("//")?.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    let is_name = is_domain(host) && !host.contains(['[', '%', '\\']);
    (is_name && host.parse::<IpAddr>().is_err()).then_some(host)
}
