//! Search for certificate chains from a leaf to a trusted root, and the choice of the best one.

use certs::x509::{self, Certificate, KeyUsage, PrivateKey, SignatureAlgorithm};
use time::OffsetDateTime;

use super::report::Bundle;

/// Maximum number of authorities in a chain. RFC 5280 has no limit; real chains are shorter.
const MAX_DEPTH: usize = 10;
/// Maximum number of verified signatures: cross-signed certificates have exponentially many paths. At any of these
/// limits, the best chain so far is taken.
const MAX_STEPS: usize = 4096;
/// Maximum number of chains to compare, for the same reason.
const MAX_CHAINS: usize = 64;

/// Preference among chains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flavor {
    /// The most widely accepted: preferably without weak hashes, then the shortest.
    Ubiquitous,
    /// The shortest, then the one that expires last.
    Optimal,
    /// The chain as given, without a search.
    Force,
}

impl Flavor {
    pub fn named(text: &str) -> Option<Self> {
        match text {
            "ubiquitous" => Some(Self::Ubiquitous),
            "optimal" => Some(Self::Optimal),
            "force" => Some(Self::Force),
            _ => None,
        }
    }
}

/// Certificates among which issuers are searched.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pools {
    pub roots: Vec<Certificate>,
    pub intermediates: Vec<Certificate>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("no certificate was given")]
    Nothing,
    #[error("the certificate signs itself: there is nothing to bundle")]
    SelfSigned,
    #[error(
        "no chain leads from the certificate to a root: {missing} is in neither -ca-bundle nor \
         -int-bundle, or its certificate is expired or not yet valid (issuers are not fetched)"
    )]
    NoChain { missing: String },
    #[error(
        "no chain to a root was found within the limits of {MAX_DEPTH} CAs and \
         {MAX_STEPS} signatures: give a shorter chain, or fewer intermediates"
    )]
    SearchLimit,
    #[error(
        "the certificates that were given do not form a chain: each must be signed by the next"
    )]
    Broken,
    #[error("the certificate expired at {not_after}")]
    Expired { not_after: OffsetDateTime },
    #[error(transparent)]
    X509(#[from] x509::Error),
}

/// Bundles the leaf in `given`, which may contain its intermediates in either order.
pub(crate) fn bundle(
    given: &[Certificate],
    key: Option<&PrivateKey>,
    pools: &Pools,
    flavor: Flavor,
    now: OffsetDateTime,
) -> Result<Bundle, Error> {
    let given = ordered(given);
    let leaf = given.first().ok_or(Error::Nothing)?;
    if key.is_some_and(|key| !key.fits(leaf)) {
        return Err(x509::Error::KeyMismatch.into());
    }
    let (chain, root) = match flavor {
        Flavor::Force if !is_chain(&given) => return Err(Error::Broken),
        Flavor::Force => (given.clone(), None),
        Flavor::Ubiquitous | Flavor::Optimal => {
            let mut chain = chosen(&given, pools, flavor, now)?;
            let root = chain.pop().expect("a chain ends in its root");
            // OCSP stapling needs the issuer's certificate besides the leaf.
            if !leaf.ocsp_urls().is_empty() && !leaf.is_authority() && chain.len() == 1 {
                chain.push(root.clone());
            }
            (chain, Some(root))
        }
    };
    let rebundled = chain != given;
    Ok(Bundle::new(chain, root, key, rebundled, now))
}

/// Sorts a chain leaf first.
fn ordered(given: &[Certificate]) -> Vec<Certificate> {
    let mut turned = given.to_vec();
    if !is_chain(given) {
        turned.reverse();
        if !is_chain(&turned) {
            turned.reverse();
        }
    }
    turned
}

fn is_chain(certificates: &[Certificate]) -> bool {
    certificates.windows(2).all(|pair| pair[0].verify_issued_by(&pair[1]).is_ok())
}

fn chosen(
    given: &[Certificate],
    pools: &Pools,
    flavor: Flavor,
    now: OffsetDateTime,
) -> Result<Vec<Certificate>, Error> {
    let leaf = &given[0];
    if leaf.is_self_signed() {
        return Err(Error::SelfSigned);
    }
    if leaf.not_after() < now {
        return Err(Error::Expired { not_after: leaf.not_after() });
    }
    let mut search = Search::new(given, pools, now);
    search.extend(&mut vec![leaf.clone()]);
    let (found, missing) = (search.found, search.missing);
    let best = found.into_iter().min_by_key(|chain| rank(chain, flavor));
    best.ok_or(if search.is_cut { Error::SearchLimit } else { Error::NoChain { missing } })
}

struct Search<'a> {
    given: &'a [Certificate],
    pools: &'a Pools,
    now: OffsetDateTime,
    found: Vec<Vec<Certificate>>,
    /// The last issuer that was not found.
    missing: String,
    steps: usize,
    /// True if a limit has kept a path from being tried.
    is_cut: bool,
}

impl<'a> Search<'a> {
    fn new(given: &'a [Certificate], pools: &'a Pools, now: OffsetDateTime) -> Self {
        Self {
            given,
            pools,
            now,
            found: Vec::new(),
            missing: String::new(),
            steps: 0,
            is_cut: false,
        }
    }

    fn extend(&mut self, chain: &mut Vec<Certificate>) {
        let last = chain.last().expect("a chain has its leaf").clone();
        let depth = chain.len() - 1;
        let mut any = false;
        let (given, pools) = (self.given, self.pools);
        let roots = pools.roots.iter().map(|root| (root, true));
        let others = pools.intermediates.iter().chain(given).map(|other| (other, false));
        for (issuer, is_root) in roots.chain(others) {
            if self.found.len() >= MAX_CHAINS || self.steps >= MAX_STEPS || depth >= MAX_DEPTH {
                self.is_cut = true;
                return;
            }
            if chain.contains(issuer) || !self.may_issue(issuer, depth) {
                continue;
            }
            if last.issuer() != issuer.subject() {
                continue;
            }
            self.steps += 1;
            if last.verify_issued_by(issuer).is_err() {
                continue;
            }
            any = true;
            chain.push(issuer.clone());
            if is_root {
                self.found.push(chain.clone());
            } else {
                self.extend(chain);
            }
            chain.pop();
        }
        if !any {
            self.missing = last.issuer().to_string();
        }
    }

    /// `below` is the number of authorities between it and the leaf.
    fn may_issue(&self, issuer: &Certificate, below: usize) -> bool {
        let usages = issuer.key_usages();
        issuer.is_authority()
            && (usages.is_empty() || usages.contains(KeyUsage::CertSign))
            && issuer.path_len().is_none_or(|length| below <= length as usize)
            && (issuer.not_before()..=issuer.not_after()).contains(&self.now)
    }
}

/// Sort key of a chain: the smallest is the best.
fn rank(chain: &[Certificate], flavor: Flavor) -> (usize, usize, i64) {
    let weak =
        chain.iter().filter(|link| *link.signature_algorithm() == SignatureAlgorithm::RsaSha1);
    let mixed = match flavor {
        Flavor::Ubiquitous => weak.count(),
        Flavor::Optimal | Flavor::Force => 0,
    };
    let expiry = chain.iter().map(|link| link.not_after().unix_timestamp()).min().unwrap_or(0);
    (mixed, chain.len(), -expiry)
}

#[cfg(test)]
mod tests {
    use certs::x509::{AuthorityConstraint, Issuer, KeyAlgorithm, Subject, Template, self_sign};
    use time::Duration;
    use time::macros::datetime;

    use super::*;

    const NOW: OffsetDateTime = datetime!(2030-01-01 12:00 UTC);

    fn key() -> PrivateKey {
        PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("generated")
    }

    fn template(name: &str, days: i64) -> Template {
        let mut template =
            Template::new(Subject::new(name, &[]), NOW - Duration::DAY, NOW + Duration::days(days));
        template.authority = Some(AuthorityConstraint { path_len: None });
        template.key_usages = KeyUsage::CertSign.into();
        template
    }

    fn root(name: &str) -> Issuer {
        let key = key();
        Issuer::new(self_sign(&template(name, 100), &key).expect("signed"), key).expect("fit")
    }

    fn intermediate(by: &Issuer, name: &str, days: i64) -> Issuer {
        let key = key();
        let signed = by.sign(&template(name, days), key.public_key_der()).expect("signed");
        Issuer::new(signed, key).expect("fit")
    }

    fn leaf(by: &Issuer) -> Certificate {
        let template = Template { authority: None, ..template("leaf.example", 50) };
        by.sign(&template, key().public_key_der()).expect("signed")
    }

    #[test]
    fn the_shortest_valid_chain_is_chosen() {
        let root = root("root");
        let long = intermediate(&root, "long", 90);
        let issuer = intermediate(&long, "issuer", 90);
        // The same issuer, cross-signed by the root itself.
        let crossed =
            root.sign(&template("issuer", 80), issuer.key().public_key_der()).expect("signed");
        let leaf = leaf(&issuer);
        let mut pools = Pools {
            roots: vec![root.certificate().clone()],
            intermediates: vec![long.certificate().clone(), issuer.certificate().clone()],
        };
        let given = std::slice::from_ref(&leaf);
        let made = bundle(given, None, &pools, Flavor::Ubiquitous, NOW).expect("bundled");
        assert_eq!(made.chain.len(), 3);
        pools.intermediates.push(crossed.clone());
        let made = bundle(given, None, &pools, Flavor::Optimal, NOW).expect("bundled");
        assert_eq!(made.chain, [leaf.clone(), crossed]);
        assert_eq!(made.root.as_ref(), Some(root.certificate()));
        // What comes with the leaf counts too, in either order.
        pools.intermediates.clear();
        let given = [long.certificate().clone(), issuer.certificate().clone(), leaf];
        let made = bundle(&given, None, &pools, Flavor::Ubiquitous, NOW).expect("bundled");
        assert_eq!(made.chain.len(), 3);
        assert_eq!(made.chain[0], given[2]);
    }

    #[test]
    fn bundle_errors_name_the_reason() {
        let root = root("root");
        let old = intermediate(&root, "old", -1);
        let leaf = leaf(&old);
        let pools = Pools {
            roots: vec![root.certificate().clone()],
            intermediates: vec![old.certificate().clone()],
        };
        let given = [leaf.clone()];
        let none = bundle(&given, None, &pools, Flavor::Optimal, NOW).map(|_| ());
        assert!(matches!(none, Err(Error::NoChain { missing }) if missing == "CN=old"));
        let itself = [root.certificate().clone()];
        let refused = bundle(&itself, None, &pools, Flavor::Optimal, NOW).map(|_| ());
        assert_eq!(refused, Err(Error::SelfSigned));
        let other = key();
        let refused = bundle(&given, Some(&other), &pools, Flavor::Force, NOW).map(|_| ());
        assert_eq!(refused, Err(Error::X509(x509::Error::KeyMismatch)));
        let broken = [leaf, root.certificate().clone()];
        let refused = bundle(&broken, None, &pools, Flavor::Force, NOW).map(|_| ());
        assert_eq!(refused, Err(Error::Broken));
        let forced = bundle(&given, None, &Pools::default(), Flavor::Force, NOW).expect("forced");
        assert!(forced.root.is_none() && forced.chain.len() == 1);
    }

    #[test]
    fn the_search_for_chains_ends_at_its_limits() {
        let mut issuer = root("root");
        let mut pools = Pools { roots: vec![issuer.certificate().clone()], intermediates: vec![] };
        for authorities in 2..=11 {
            issuer = intermediate(&issuer, &format!("level {authorities}"), 90);
            pools.intermediates.push(issuer.certificate().clone());
            let refusal = chosen(&[leaf(&issuer)], &pools, Flavor::Optimal, NOW).err();
            assert_eq!(refusal, (authorities > 10).then_some(Error::SearchLimit));
        }

        // Certificates with one name and key all sign each other.
        let twin = root("twin");
        let twins = |count: i64| -> Vec<Certificate> {
            let sign = |days| self_sign(&template("twin", days), twin.key()).expect("signed");
            (1..=count).map(sign).collect()
        };
        let given = [leaf(&twin)];
        for (pools, expected) in [
            (Pools { roots: twins(65), intermediates: vec![] }, (64, 64)),
            (Pools { roots: vec![], intermediates: twins(8) }, (0, 4096)),
        ] {
            let mut search = Search::new(&given, &pools, NOW);
            search.extend(&mut given.to_vec());
            assert_eq!((search.found.len(), search.steps), expected);
        }
    }
}
