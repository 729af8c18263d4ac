//! The state of an authority on one server, and the rule for which steps two servers can take together.

use std::path::Path;

use anyhow::Context;
use certs::cluster::{AuthorityKind, Settings};
use certs::rotation::{Pace, Phase, Rollover, Step};
use local::files;
use run::up::rollover::is_loaded;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Stage {
    Settled,
    Announced,
    Switched,
}

impl Stage {
    pub fn after(step: Step) -> Self {
        match step {
            Step::Announce => Self::Announced,
            Step::Switch => Self::Switched,
            Step::Retire => Self::Settled,
        }
    }
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Standing {
    pub stage: Stage,
    /// The time between automatic steps; `None` if there are none.
    pub pace_seconds: Option<u32>,
    /// True if the running server has acted on the last step.
    pub is_loaded: bool,
    /// The hash of the key that signs once the rollover is complete.
    key: Option<String>,
    /// The same for service-account tokens, whose key rolls over with the cluster's authority.
    token_key: Option<String>,
}

impl Standing {
    pub fn read(pki: &Path, kind: AuthorityKind) -> anyhow::Result<Self> {
        let settings = Settings::default();
        let rollover = Rollover::read(pki, kind, &settings, OffsetDateTime::now_utc())?;
        let rollover = rollover.with_context(|| format!("there is no CA {}", kind.name()))?;
        let (stage, pace) = match rollover.phase() {
            Phase::Settled => (Stage::Settled, Pace::ByHand),
            Phase::Announced { pace, .. } => (Stage::Announced, pace),
            Phase::Switched { pace, .. } => (Stage::Switched, pace),
        };
        let pace_seconds = match pace {
            Pace::Every(pause) => Some(pause.whole_seconds().try_into()?),
            Pace::ByHand => None,
        };
        let newest = |name| {
            anyhow::Ok(private_keys(pki, name)?.pop().map(|key| files::sha256(key.as_bytes())))
        };
        let token_key = if kind == AuthorityKind::Kubernetes { newest("sa")? } else { None };
        Ok(Self {
            stage,
            pace_seconds,
            is_loaded: is_loaded(pki, kind),
            key: newest(kind.path())?,
            token_key,
        })
    }

    /// The reason why the server with `other` cannot take `step` together with this one. A server that has taken
    /// the step already is no obstacle, so that an interrupted command can be repeated.
    pub fn obstacle(&self, other: &Self, step: Step) -> Option<&'static str> {
        let has_key = other.key == self.key;
        match (step, other.stage) {
            (Step::Announce, Stage::Settled) => None,
            (Step::Announce, Stage::Switched) => {
                Some("it is in an earlier rollover; finish that with --step switch and retire")
            }
            (Step::Announce, Stage::Announced) => {
                (!has_key).then_some("it has announced another successor; run the command there")
            }
            (Step::Switch, Stage::Settled) => {
                Some("it knows no successor; take --step announce first")
            }
            (Step::Switch, Stage::Announced | Stage::Switched) => {
                let has_all = other.stage == Stage::Switched
                    || self.stage == Stage::Switched
                    || other.token_key == self.token_key;
                (!has_key || !has_all).then_some("it has other new keys; repeat --step announce")
            }
            (Step::Retire, Stage::Switched | Stage::Settled) if has_key => None,
            (Step::Retire, _) => {
                Some("it does not sign with the successor; take --step switch first")
            }
        }
    }
}

/// The text of `NAME.key` and then of `NAME.next.key`, as far as they exist.
pub fn private_keys(pki: &Path, name: &str) -> anyhow::Result<Vec<String>> {
    let mut keys = Vec::new();
    for ending in ["key", "next.key"] {
        let text = read_optional(&pki.join(format!("{name}.{ending}")))?;
        // Hosts may differ in line endings, and anybody could sign with an empty file.
        let key = text.map(|text| text.split_whitespace().collect::<String>());
        keys.extend(key.filter(|key| !key.is_empty()));
    }
    Ok(keys)
}

pub fn read_optional(path: &Path) -> anyhow::Result<Option<String>> {
    match base::textfile::read(path) {
        Err(error) if error.is_not_found() => Ok(None),
        text => Ok(Some(text?)),
    }
}

#[cfg(test)]
mod tests {
    use super::Stage::{Announced, Settled, Switched};
    use super::*;

    #[test]
    fn a_step_is_taken_only_if_the_other_server_can_follow_or_has_taken_it() {
        // The first letter stands for the authority's newest key, and the second for that of tokens.
        let standing = |(stage, keys): (Stage, &str)| Standing {
            stage,
            pace_seconds: None,
            is_loaded: true,
            key: Some(keys[..1].to_owned()),
            token_key: Some(keys[1..].to_owned()),
        };
        for (step, own, other, is_allowed) in [
            (Step::Announce, (Settled, "aa"), (Settled, "aa"), true),
            (Step::Announce, (Announced, "bb"), (Announced, "bc"), true),
            (Step::Announce, (Settled, "aa"), (Announced, "bb"), false),
            (Step::Announce, (Settled, "bb"), (Switched, "bb"), false),
            (Step::Switch, (Announced, "bb"), (Settled, "aa"), false),
            (Step::Switch, (Announced, "bb"), (Announced, "bc"), false),
            (Step::Switch, (Switched, "bb"), (Announced, "bb"), true),
            (Step::Retire, (Switched, "bb"), (Announced, "bb"), false),
            (Step::Retire, (Switched, "bb"), (Settled, "aa"), false),
            (Step::Retire, (Settled, "bb"), (Switched, "bb"), true),
        ] {
            let obstacle = standing(own).obstacle(&standing(other), step);
            assert_eq!(obstacle.is_none(), is_allowed, "{step:?} from {own:?} with {other:?}");
        }
    }
}
