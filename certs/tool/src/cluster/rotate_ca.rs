//! `rotate-ca`: replaces an authority of a cluster by a new one.

use anyhow::bail;
use certs::cluster::{AuthorityKind, Layout, Settings};
use certs::rotation::{Pace, Phase, Step, advance, min_pace};
use time::OffsetDateTime;

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, change, existing};
use super::times::timestamp;
use super::{KEY_ALGORITHM, key_algorithm, lifetime};
use crate::command::{Call, Command, Group};
use crate::failure::Usage;
use crate::flag::{Flag, Kind};
use crate::output::print_line;
use crate::{Effect, KeyAction};

const STEP: Flag = Flag::text("step", "take only this step: announce, switch or retire");
const PACE: Flag = Flag::text(
    "pace",
    "time that the cluster waits after each step [default: a certificate's lifetime]",
)
.of_kind(Kind::Duration);
const FORCE: Flag =
    Flag::switch("force", "take the step even if it locks out nodes that have not followed");

/// Authorities last longer than other certificates.
const VALIDITY_PERIOD: Flag = super::VALIDITY_PERIOD.with_default("87600h");

pub(super) const COMMAND: Command = Command {
    name: "rotate-ca",
    group: Group::Cluster,
    summary: "Replace a certificate authority (CA) of a cluster with a new one",
    usage: &[
        "all|NAME [--data-dir DIR | --cert-dir DIR] [--pace DURATION [--force]]",
        "all|NAME --step announce|switch|retire [--force] [--cert-dir DIR]",
    ],
    help: "NAME is ca, etcd-ca or front-proxy-ca. The command generates a successor and announces it: from\n\
           then on both are trusted. The cluster takes the next steps automatically, now or when it is\n\
           started: after --pace the successor signs, and all certificates are issued again; after\n\
           another --pace the former CA is no longer trusted. No connection is lost. With the\n\
           default, kubeconfigs that were handed out expire before that; with a shorter --pace those\n\
           that were not replaced stop working. For ca the key that signs service-account tokens is\n\
           replaced too.\n\n\
           With --step there are no automatic steps. Each step holds for all control planes of the\n\
           cluster, and is refused if a server cannot follow. In a running cluster, switch and retire wait\n\
           up to a minute for all nodes to follow the step before, and are refused if one does not.\n\
           A stopped server refuses both, and --pace, which also needs all nodes to be up.\n\
           An automatic step waits until all nodes and servers have followed the one before.\n\
           With --cert-dir it reaches no other host:\n\
           announce on one, copy NAME.next.crt, NAME.next.key and sa.next.key to the others, announce\n\
           there; then switch on all, run `{name} renew all` on all, and retire on all.\n\n\
           Examples:\n  {name} rotate-ca all\n  {name} rotate-ca etcd-ca --step announce --cert-dir /etc/kubernetes/pki",
    flags: &[CLUSTER, DATA_DIR, CERT_DIR, STEP, FORCE, PACE, KEY_ALGORITHM, VALIDITY_PERIOD],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    let kinds = selected(&call.arguments)?;
    let step = call.flags.text(STEP).map(step).transpose()?;
    let pace = pace(call, step)?;
    let is_forced = call.flags.is_on(FORCE);
    let is_paced = matches!(pace, Some(Pace::Every(_)));
    if is_forced && step.is_none() && !is_paced {
        return Err(Usage::error("--force is for --step or --pace"));
    }
    let defaults = Settings::default();
    let settings = Settings {
        key_algorithm: key_algorithm(call)?.unwrap_or(defaults.key_algorithm),
        authority_lifetime: lifetime(call, VALIDITY_PERIOD)?.unwrap_or(defaults.authority_lifetime),
        ..defaults
    };
    let layout = existing(call, Effect::Revokes)?;
    let step = step.unwrap_or(Step::Announce);
    let action = KeyAction::Rollover { authorities: kinds, step, is_paced, is_forced };
    change(call, &layout, action, &|layout| take_step(layout, kinds, &settings, step, pace))
}

fn take_step(
    layout: &Layout,
    kinds: &[AuthorityKind],
    settings: &Settings,
    step: Step,
    pace: Option<Pace>,
) -> anyhow::Result<()> {
    let mut refusals = Vec::new();
    for kind in kinds {
        let now = OffsetDateTime::now_utc();
        match advance(&layout.pki, *kind, settings, step, pace, now) {
            Ok(phase) => print_line(&sentence(*kind, phase))?,
            Err(error) => refusals.push(format!("{:#}", anyhow::Error::from(error))),
        }
    }
    if !refusals.is_empty() {
        let (step, pki) = (step.name(), layout.pki.display());
        bail!("cannot {step} in {pki}: {}", refusals.join("; "));
    }
    Ok(())
}

fn selected(arguments: &[String]) -> anyhow::Result<&'static [AuthorityKind]> {
    const ALL: &[AuthorityKind] = &AuthorityKind::ALL;
    let names = ALL.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(", ");
    match arguments {
        [name] if name == "all" => Ok(ALL),
        [name] => match ALL.iter().position(|kind| kind.name() == name) {
            Some(at) => Ok(&ALL[at..=at]),
            None => {
                Err(Usage::error(format!("no CA is called {name:?}: it is all, or one of {names}")))
            }
        },
        _ => Err(Usage::error(format!("name one CA: all, or one of {names}"))),
    }
}

fn step(text: &str) -> anyhow::Result<Step> {
    let found = Step::ALL.into_iter().find(|step| step.name() == text);
    found.ok_or_else(|| {
        Usage::error(format!("--step: {text:?} is not a step: use announce, switch or retire"))
    })
}

/// The pace of the next steps; `None` for the default.
fn pace(call: &Call<'_>, step: Option<Step>) -> anyhow::Result<Option<Pace>> {
    match (call.flags.duration(PACE), step) {
        (Some(_), Some(_)) => {
            Err(Usage::error("--pace is for automatic steps and cannot be used with --step"))
        }
        (Some(pace), None) if pace < min_pace() => Err(Usage::error(format!(
            "--pace must be {}s or more, so that all processes have seen the last step",
            min_pace().whole_seconds()
        ))),
        (Some(pace), None) => Ok(Some(Pace::Every(pace))),
        (None, Some(_)) => Ok(Some(Pace::ByHand)),
        (None, None) => Ok(None),
    }
}

fn sentence(kind: AuthorityKind, phase: Phase) -> String {
    let name = kind.name();
    let next = |since: OffsetDateTime, pace, what: &str, step: Step| match pace {
        Pace::Every(pause) => format!("{what} from {}", timestamp(since + pause)),
        Pace::ByHand => format!("{what} after --step {}", step.name()),
    };
    match phase {
        Phase::Settled => format!("{name}: one CA signs and is trusted"),
        Phase::Announced { since, pace } => {
            let signs = next(since, pace, "it signs", Step::Switch);
            format!("{name}: a successor is trusted; {signs}")
        }
        Phase::Switched { since, pace } => {
            let retired = next(since, pace, "the former one is no longer trusted", Step::Retire);
            format!("{name}: the successor signs; {retired}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authorities_and_steps_are_named() {
        let words = |word: &str| vec![word.to_owned()];
        assert_eq!(selected(&words("all")).expect("all").len(), 3);
        assert_eq!(selected(&words("etcd-ca")).expect("one"), [AuthorityKind::Etcd]);
        for arguments in [vec![], words("apiserver"), vec!["ca".to_owned(), "etcd-ca".to_owned()]] {
            let refusal = selected(&arguments).expect_err("refused").to_string();
            assert!(refusal.contains("front-proxy-ca"), "{refusal}");
        }
        assert_eq!(step("retire").expect("a step"), Step::Retire);
        assert!(step("undo").is_err());
    }
}
