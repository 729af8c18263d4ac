//! The message by which one server has another change an authority.
//!
//! It is signed with that authority's private key. An administrator's certificate is not enough, because its
//! holder could announce an authority of their own, which no revocation would reach.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use aws_lc_rs::hmac;
use certs::cluster::{AuthorityKind, Settings};
use certs::rotation::{Pace, Step, advance, revoke_serial};
use certs::x509::Reason;
use serde::{Deserialize, Serialize};
use time::{Duration, OffsetDateTime};

use super::standing::{Standing, private_keys, read_optional};
use crate::protocol::refused;
use crate::token::is_same;

#[derive(Deserialize, Serialize)]
pub enum Order {
    /// Changes nothing, and shows that the server would take an order.
    Probe,
    Step {
        step: String,
        /// The sender's state after the step.
        sender: Standing,
        /// The files of an announced successor, by name.
        successor: BTreeMap<String, String>,
    },
    Revoke {
        serial: String,
        reason: u8,
    },
}

#[derive(Deserialize, Serialize)]
pub struct Signed {
    authority: String,
    /// An [`Order`] in JSON.
    order: String,
    /// By the present key and by its successor, because the receiver may be a step ahead or behind.
    signatures: Vec<String>,
}

impl Order {
    /// The order to take a step that has been taken in `pki`.
    pub fn step(pki: &Path, kind: AuthorityKind, step: Step) -> anyhow::Result<Self> {
        let mut successor = BTreeMap::new();
        for name in successor_files(kind, step) {
            successor.extend(read_optional(&pki.join(&name))?.map(|text| (name, text)));
        }
        let sender = Standing::read(pki, kind)?;
        Ok(Self::Step { step: step.name().to_owned(), sender, successor })
    }

    pub fn sign(&self, pki: &Path, kind: AuthorityKind) -> anyhow::Result<Signed> {
        let order = serde_json::to_string(self)?;
        let signatures = signatures(pki, kind, &order)?;
        Ok(Signed { authority: kind.name().to_owned(), order, signatures })
    }

    fn perform(self, pki: &Path, kind: AuthorityKind) -> anyhow::Result<()> {
        let now = OffsetDateTime::now_utc();
        match self {
            Self::Probe => {}
            Self::Step { step, sender, successor } => {
                let step = Step::ALL.into_iter().find(|known| known.name() == step);
                let step = step.context("this release does not know the step")?;
                // Another command may have come since the probe.
                if let Some(obstacle) = sender.obstacle(&Standing::read(pki, kind)?, step) {
                    return Err(refused(409, obstacle));
                }
                for name in successor_files(kind, step) {
                    if let Some(text) = successor.get(&name) {
                        certs::write_private(&pki.join(name), text.as_bytes())?;
                    }
                }
                let pause = sender.pace_seconds.map(|seconds| Duration::seconds(seconds.into()));
                let pace = pause.map_or(Pace::ByHand, Pace::Every);
                advance(pki, kind, &Settings::default(), step, Some(pace), now)?;
                tracing::info!("took the step {} of the CA {}", step.name(), kind.name());
            }
            Self::Revoke { serial, reason } => {
                let reason = Reason::from_code(reason.into()).unwrap_or_default();
                revoke_serial(pki, kind, &serial.parse()?, reason, now)?;
                tracing::info!("revoked serial number {serial} of the CA {}", kind.name());
            }
        }
        Ok(())
    }
}

/// A server's side. Returns the state after the order. Blocking.
pub fn accept(pki: &Path, signed: &Signed) -> anyhow::Result<Standing> {
    let kind = AuthorityKind::ALL.into_iter().find(|kind| kind.name() == signed.authority);
    let kind = kind.ok_or_else(|| refused(400, "authority: there is no such CA"))?;
    let expected = signatures(pki, kind, &signed.order)?;
    if !expected.iter().any(|own| signed.signatures.iter().any(|given| is_same(own, given))) {
        return Err(refused(401, format!("it has another pki/{}.key", kind.path())));
    }
    serde_json::from_str::<Order>(&signed.order)?.perform(pki, kind)?;
    Standing::read(pki, kind)
}

fn signatures(pki: &Path, kind: AuthorityKind, order: &str) -> anyhow::Result<Vec<String>> {
    let sign = |key: &String| {
        // HMAC replaces a long key by its hash, and a `Standing` shows the hash of the key alone.
        let key = hmac::Key::new(hmac::HMAC_SHA256, format!("key change\n{key}").as_bytes());
        data_encoding::HEXLOWER.encode(hmac::sign(&key, order.as_bytes()).as_ref())
    };
    Ok(private_keys(pki, kind.path())?.iter().map(sign).collect())
}

/// The files that `step` generates, which have to be the same on all servers.
fn successor_files(kind: AuthorityKind, step: Step) -> Vec<String> {
    if step != Step::Announce {
        return Vec::new();
    }
    let pair = ["key", "crt"].map(|ending| format!("{}.next.{ending}", kind.path()));
    let token_key = (kind == AuthorityKind::Kubernetes).then(|| "sa.next.key".to_owned());
    token_key.into_iter().chain(pair).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::SHARED_FILES;

    #[test]
    fn a_server_follows_only_a_holder_of_its_key_and_ends_with_the_same_keys() -> anyhow::Result<()>
    {
        let scratch = tempfile::tempdir()?;
        let [own, other, foreign] = ["a", "b", "c"].map(|name| scratch.path().join(name));
        let kind = AuthorityKind::Kubernetes;
        for pki in [&own, &foreign] {
            certs::ClusterPki::ensure(pki, &Default::default())?;
        }
        for name in SHARED_FILES.into_iter().filter(|name| own.join(name).exists()) {
            certs::write_private(&other.join(name), &fs::read(own.join(name))?)?;
        }
        assert!(accept(&other, &Order::Probe.sign(&foreign, kind)?).is_err());
        for step in Step::ALL {
            let now = OffsetDateTime::now_utc();
            advance(&own, kind, &Settings::default(), step, Some(Pace::ByHand), now)?;
            for _ in ["the step", "its repetition"] {
                accept(&other, &Order::step(&own, kind, step)?.sign(&own, kind)?)?;
            }
            for name in SHARED_FILES.into_iter().filter(|name| !name.ends_with(".rollover")) {
                let is_same = fs::read(own.join(name)).ok() == fs::read(other.join(name)).ok();
                assert!(is_same, "{name} after {step:?}");
            }
        }
        Ok(())
    }
}
