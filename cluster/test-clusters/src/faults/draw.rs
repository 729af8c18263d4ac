//! The rules of a seed, drawn from the sites of a run without faults. Pure.
//!
//! Each possible rule has lots, and each lot is a hash of the seed and the rule. The rules with the lowest lots
//! are drawn. A generator would give every seed other rules as soon as the controller made one request more.

use base::order::Order;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::{Fault, FaultRule, Occasion, Site};

/// Rules of a seed: enough to try every site in a few dozen seeds, and few enough for a sound controller to
/// recover in time.
const FEWEST_RULES: u64 = 3;
const MOST_RULES: u64 = 8;
/// Occasions of one site that compete in one seed, so that a busy site does not crowd out the others.
const MAX_OCCASIONS: u64 = 4;
/// Lots of a watch that lags throughout. It is one rule, where other faults have one for each occasion.
const STEADY_LAG_LOTS: u64 = 16;
/// Changes that a stale list misses.
const BEHIND: usize = 3;
/// Faults in leader election and in events only slow a run down.
const SPARED: [&str; 3] = ["leases.coordination.k8s.io", "events", "events.events.k8s.io"];

/// The faults of an occasion with their lots. Most bugs come from stale views and from crashes between writes.
fn faults(occasion: Occasion) -> &'static [(Fault, u64)] {
    match occasion {
        Occasion::Request => &[(Fault::Error, 1), (Fault::Throttle, 1), (Fault::Delay, 1)],
        Occasion::Precondition => &[(Fault::Conflict, 2)],
        Occasion::AnyVersion => &[(Fault::StaleList, 2)],
        Occasion::Stored => &[(Fault::Crash, 8), (Fault::LostAnswer, 3)],
        Occasion::Event => &[(Fault::Lag, 1), (Fault::Cut, 1), (Fault::Expire, 1)],
    }
}

/// `sites` have their numbers of occasions. Faults in `excluded` are never drawn.
pub fn draw(seed: u64, sites: &[(Site, u64)], excluded: &[Fault]) -> Vec<FaultRule> {
    let mut candidates = Vec::new();
    for (site, count) in sites.iter().filter(|(site, _)| !SPARED.contains(&site.resource.as_str()))
    {
        for &(fault, lots) in faults(site.occasion) {
            // A test may watch too, and does not try again.
            if site.is_shared
                && site.verb == "watch"
                && matches!(fault, Fault::Error | Fault::Throttle)
            {
                continue;
            }
            let of_site = rule(fault, site);
            for slot in 1..=MAX_OCCASIONS.min(*count) {
                let name = format!("{of_site} {slot}");
                // Each slot has every fourth occasion, so that no two slots give the same rule.
                let choices = (count - slot) / MAX_OCCASIONS + 1;
                let nth = slot + MAX_OCCASIONS * (hash(seed, &name, 0) % choices);
                let rule = FaultRule { nth: Some(nth), ..of_site.clone() };
                candidates.push((lowest_lot(seed, &name, lots), rule));
            }
        }
        if site.occasion == Occasion::Event {
            let (times, duration) = (Some(Value::from("always")), Some("300ms".to_owned()));
            let steady = FaultRule { times, duration, ..rule(Fault::Lag, site) };
            candidates.push((lowest_lot(seed, &steady.to_string(), STEADY_LAG_LOTS), steady));
        }
    }
    candidates.retain(|(_, rule)| !excluded.contains(&rule.fault));
    candidates.order_by_key(|(lot, _)| *lot);
    let wanted = FEWEST_RULES + hash(seed, "rules", 0) % (MOST_RULES - FEWEST_RULES + 1);
    let mut drawn =
        Vec::from_iter(candidates.into_iter().take(wanted as usize).map(|(_, rule)| rule));
    // An informer's first streaming list is consistent, so a run without faults has no site for the later ones.
    let expiring = drawn
        .iter()
        .filter(|rule| rule.fault == Fault::Expire && !excluded.contains(&Fault::StaleList));
    let stale = |rule: &FaultRule| FaultRule {
        fault: Fault::StaleList,
        nth: None,
        behind: Some(BEHIND),
        ..rule.clone()
    };
    let stale = Vec::from_iter(expiring.map(stale));
    for rule in stale {
        if !drawn.contains(&rule) {
            drawn.push(rule);
        }
    }
    drawn
}

fn rule(fault: Fault, site: &Site) -> FaultRule {
    FaultRule {
        verb: (site.occasion != Occasion::Event).then(|| site.verb.clone()),
        resource: Some(site.resource.clone()),
        duration: matches!(fault, Fault::Delay | Fault::Lag).then(|| "1s".to_owned()),
        behind: (fault == Fault::StaleList).then_some(BEHIND),
        shared: site.is_shared.then_some(true),
        ..FaultRule::new(fault)
    }
}

fn lowest_lot(seed: u64, name: &str, lots: u64) -> u64 {
    (1..=lots).map(|lot| hash(seed, name, lot)).min().unwrap_or(u64::MAX)
}

fn hash(seed: u64, name: &str, number: u64) -> u64 {
    let digest = Sha256::digest(format!("{seed} {name} {number}"));
    digest.iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::rule::tests::rule as parsed;

    fn site(occasion: Occasion, verb: &str, resource: &str, count: u64) -> (Site, u64) {
        (Site { occasion, verb: verb.into(), resource: resource.into(), is_shared: false }, count)
    }

    /// The sites of a small operator.
    fn operator() -> Vec<(Site, u64)> {
        let mut sites = vec![site(Occasion::Precondition, "update", "apps.example.com/status", 9)];
        for resource in ["apps.example.com", "pods", "secrets"] {
            sites.push(site(Occasion::Request, "list", resource, 1));
            sites.push(site(Occasion::AnyVersion, "list", resource, 1));
            sites.push(site(Occasion::Request, "watch", resource, 1));
            sites.push(site(Occasion::Event, "watch", resource, 12));
        }
        for (verb, resource, count) in [
            ("create", "pods", 3),
            ("create", "secrets", 1),
            ("update", "apps.example.com/status", 9),
            ("update", "leases.coordination.k8s.io", 50),
        ] {
            sites.push(site(Occasion::Request, verb, resource, count));
            sites.push(site(Occasion::Stored, verb, resource, count));
        }
        sites
    }

    #[test]
    fn a_few_dozen_seeds_crash_after_each_kind_of_write_and_let_each_watch_lag() {
        let drawn = Vec::from_iter((1..=36).flat_map(|seed| draw(seed, &operator(), &[])));
        for expected in [
            "{fault: crash, verb: create, resource: secrets, nth: 1}",
            "{fault: crash, verb: create, resource: pods, nth: 2}",
            "{fault: lag, resource: pods, times: always, duration: 300ms}",
            "{fault: lag, resource: apps.example.com, times: always, duration: 300ms}",
        ] {
            assert!(drawn.contains(&parsed(expected)), "{expected}");
        }
        for rule in drawn {
            assert_eq!(parsed(&rule.to_string()), rule);
            assert!(rule.nth.is_none_or(|nth| nth <= 12) && !rule.to_string().contains("leases"));
        }
    }

    #[test]
    fn a_further_site_only_displaces_rules_and_excluded_faults_are_not_drawn() {
        let mut more = operator();
        more.insert(0, site(Occasion::Request, "get", "nodes", 2));
        for seed in 1..=10 {
            let mut kept = draw(seed, &more, &[Fault::Crash]);
            kept.retain(|rule| rule.resource.as_deref() != Some("nodes"));
            let before = draw(seed, &operator(), &[Fault::Crash]);
            assert!(kept.iter().all(|rule| before.contains(rule)));
            assert!(kept.iter().all(|rule| rule.fault != Fault::Crash));
        }
    }
}
