//! The steps of an upgrade or a rollback, each with the number of its host.

use anyhow::{Context, bail, ensure};
use base::order::Order;

use super::peers;
use super::report::{Release, Report, Role};
use super::step::Step;

pub type Plan = Vec<(usize, Step)>;

/// Hosts that run `target` are skipped, so an interrupted upgrade can be repeated. `drain` is the timeout
/// in seconds.
pub fn upgrade(hosts: &[Report], target: &Release, drain: Option<u64>) -> anyhow::Result<Plan> {
    if let Some(down) = hosts.iter().flat_map(|host| &host.servers).find(|server| !server.serving) {
        bail!("server {} is down, so a restart may cost the quorum; start or remove it", down.name);
    }
    let mut due = by_role(hosts);
    due.retain(|at| hosts[*at].running.as_ref() != Some(target));
    for running in due.iter().filter_map(|at| hosts[*at].running.as_ref()) {
        let is_newer = numbers(&target.coracle) >= numbers(&running.coracle);
        ensure!(is_newer, "{target} is older than {running}; see `coracle upgrade rollback`");
    }
    // All snapshots are taken before the new release writes anything.
    let mut plan: Plan = due.iter().map(|at| (*at, Step::Save)).collect();
    for at in due {
        let Some(seconds) = drain else {
            plan.push((at, Step::Switch));
            continue;
        };
        let server = hosts.iter().position(|host| host.role != Role::Agent);
        let server =
            server.context("--drain needs a server among the hosts; add one with --host")?;
        let node = hosts[at].node.clone();
        plan.push((server, Step::Drain { node: node.clone(), seconds }));
        plan.extend([(at, Step::Switch), (server, Step::Uncordon { node })]);
    }
    Ok(plan)
}

/// One host after the other: servers that are down, then agents, then the other servers.
pub fn rollback(hosts: &[Report]) -> Plan {
    let mut due = by_role(hosts);
    due.retain(|at| hosts[*at].running != hosts[*at].saved);
    due.reverse();
    due.order_by_key(|at| hosts[*at].running.is_some() || hosts[*at].role == Role::Agent);
    due.into_iter().map(|at| (at, Step::Revert)).collect()
}

/// All hosts stop, the server with the earliest snapshot gets it back, and the others join it anew.
pub fn rollback_with_data(hosts: &[Report]) -> anyhow::Result<Plan> {
    let order = by_snapshot(hosts)?;
    peers::check_rollback(hosts, &hosts[order[0]])?;
    Ok(replace_stores(hosts, &order))
}

/// The hosts, beginning with the server that has the earliest snapshot.
fn by_snapshot(hosts: &[Report]) -> anyhow::Result<Vec<usize>> {
    let mut order = by_role(hosts);
    order.order_by_key(|at| (hosts[*at].role, hosts[*at].time));
    let first = order.first().map(|at| &hosts[*at]).filter(|host| host.role == Role::Server);
    let first = first.context("--data needs the servers; add them with --host")?;
    ensure!(first.has_store, "the store is an external etcd; restore it from upgrade/store.db");
    Ok(order)
}

fn replace_stores(hosts: &[Report], order: &[usize]) -> Plan {
    let mut plan: Plan = order.iter().rev().map(|at| (*at, Step::Stop)).collect();
    plan.extend(order.iter().filter_map(|at| match hosts[*at].role {
        Role::Server if *at == order[0] => Some((*at, Step::RestoreStore)),
        Role::Server => Some((*at, Step::DropStore)),
        Role::Agent => None,
    }));
    plan.extend(order.iter().map(|at| (*at, Step::Revert)));
    plan
}

/// All hosts stop, and each server gets back the store that `rollback --data` has set aside.
pub fn undo_rollback(hosts: &[Report]) -> anyhow::Result<Plan> {
    let order = by_snapshot(hosts)?;
    peers::check_undo(hosts)?;
    let steps = replace_stores(hosts, &order).into_iter().map(|(at, step)| match step {
        Step::RestoreStore | Step::DropStore => (at, Step::PutBackStore),
        Step::Revert if hosts[at].role == Role::Server => (at, Step::ResumeServer),
        Step::Revert => (at, Step::Switch),
        other => (at, other),
    });
    Ok(steps.collect())
}

/// The steps that have to pass before `plan` stops any host. They change nothing.
pub fn checks(plan: &Plan) -> Plan {
    let checks = plan.iter().filter_map(|(at, step)| match step {
        // Each server has keys of its own, with which it will read the restored objects.
        Step::RestoreStore | Step::DropStore => Some((*at, Step::CheckSnapshot)),
        Step::PutBackStore => Some((*at, Step::CheckReplaced)),
        _ => None,
    });
    let restored = plan.iter().filter(|(_, step)| *step == Step::RestoreStore);
    checks.chain(restored.map(|(at, _)| (*at, Step::ShowLosses))).collect()
}

fn by_role(hosts: &[Report]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..hosts.len()).collect();
    order.order_by_key(|at| hosts[*at].role);
    order
}

/// The leading numbers of a version such as `v1.37.2+coracle`.
pub fn numbers(version: &str) -> Vec<u64> {
    let parts = version.trim_start_matches('v').split(['.', '+', '-']);
    parts.map_while(|part| part.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::Step::{Drain, DropStore, RestoreStore, Revert, Save, Stop, Switch, Uncordon};
    use super::*;
    use crate::upgrade::report::Server;

    fn release(version: &str) -> Release {
        Release { coracle: version.into(), ..Release::default() }
    }

    fn hosts() -> [Report; 3] {
        let roles = [("agent", Role::Agent), ("b", Role::Server), ("a", Role::Server)];
        roles.map(|(node, role)| Report {
            node: node.into(),
            role,
            running: Some(release("0.9.0")),
            saved: Some(release("0.8.0")),
            has_store: true,
            restarts_pods: false,
            exposure: None,
            dropped_flags: Vec::new(),
            unchecked: None,
            peers: (role == Role::Server).then(|| peers::Peers {
                url: node.into(),
                others: vec![if node == "a" { "b" } else { "a" }.to_owned()],
                ..peers::Peers::default()
            }),
            time: if node == "a" { 1 } else { 2 },
            servers: ["a", "b"].map(|name| Server { name: name.into(), serving: true }).into(),
        })
    }

    #[test]
    fn servers_go_first_and_finished_hosts_are_skipped() -> anyhow::Result<()> {
        let (mut hosts, new) = (hosts(), release("0.10.0"));
        hosts[2].running = Some(new.clone());
        assert_eq!(upgrade(&hosts, &new, None)?, [(1, Save), (0, Save), (1, Switch), (0, Switch)]);
        let node = || "agent".to_owned();
        let drained =
            [(1, Drain { node: node(), seconds: 5 }), (0, Switch), (1, Uncordon { node: node() })];
        assert!(upgrade(&hosts, &new, Some(5))?.ends_with(&drained));
        Ok(())
    }

    #[test]
    fn the_way_back_begins_with_a_server_that_is_down() -> anyhow::Result<()> {
        let mut hosts = hosts();
        hosts[2].running = None;
        assert_eq!(rollback(&hosts), [(2, Revert), (0, Revert), (1, Revert)]);
        let expected =
            [(0, Stop), (1, Stop), (1, RestoreStore), (0, DropStore), (1, Revert), (0, Revert)];
        assert_eq!(rollback_with_data(&hosts[1..])?, expected);
        Ok(())
    }

    #[test]
    fn every_server_is_checked_before_its_store_is_replaced() -> anyhow::Result<()> {
        use Step::{CheckReplaced, CheckSnapshot, ResumeServer, ShowLosses};
        let expected = [(2, CheckSnapshot), (1, CheckSnapshot), (2, ShowLosses)];
        assert_eq!(checks(&rollback_with_data(&hosts())?), expected);
        let undo = undo_rollback(&hosts())?;
        assert_eq!(checks(&undo), [(2, CheckReplaced), (1, CheckReplaced)]);
        assert!(undo.ends_with(&[(2, ResumeServer), (1, ResumeServer), (0, Switch)]));
        Ok(())
    }

    #[test]
    fn risky_plans_are_refused() {
        let (healthy, mut degraded, new) = (hosts(), hosts(), release("1.0.0"));
        degraded[2].servers[1].serving = false;
        for (plan, words) in [
            (upgrade(&degraded, &new, None), "server b is down"),
            (upgrade(&healthy, &release("0.8.9"), None), "is older"),
            (upgrade(&healthy[..1], &new, Some(5)), "needs a server"),
            (rollback_with_data(&healthy[2..]), "a knows one at b"),
            (rollback_with_data(&healthy[..1]), "needs the servers"),
        ] {
            assert!(plan.is_err_and(|error| error.to_string().contains(words)), "{words}");
        }
    }
}
