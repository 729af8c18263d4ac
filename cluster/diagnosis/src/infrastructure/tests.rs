use jiff::Timestamp;
use local::health::{Certificate, Contact, Member, NodeProbe, PartState, Server};
use serde_json::{Value, json};

use crate::{Commands, Kind, Problem, State};

const DAY: i64 = 86_400;
const NOW: i64 = 1000 * DAY;
const NAMES: [&str; 3] = ["a", "b", "c"];

/// Three servers with a node each, of which `a` leads and is asked.
struct World {
    state: State,
    nodes: Vec<Value>,
}

impl World {
    fn healthy() -> Self {
        let mut world = Self { state: State::default(), nodes: Vec::new() };
        let facts = &mut world.state.infrastructure;
        facts.probes.from = "a".into();
        for (number, name) in NAMES.into_iter().enumerate() {
            let member = Member {
                leader: Some("a".into()),
                voters: NAMES.map(String::from).into(),
                applied_index: 9000,
                quota_bytes: Some(1000),
                ..Member::default()
            };
            facts.servers.push(Server {
                name: name.into(),
                time: NOW,
                started: NOW - DAY,
                member: Some(member),
                history_max_age_seconds: Some(604_800),
                ..Server::default()
            });
            facts.probes.nodes.extend(
                (number > 0).then(|| NodeProbe { name: name.into(), ..NodeProbe::default() }),
            );
            world.nodes.push(json!({
                "metadata": {"name": name},
                "spec": {"podCIDR": format!("10.244.{number}.0/24")},
                "status": {
                    "conditions": [{"type": "Ready", "status": "True"}, {"type": "PodNetworkProblem", "status": "False"}],
                    "addresses": [{"type": "InternalIP", "address": format!("192.0.2.{number}")}],
                    "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
                    "nodeInfo": {"containerRuntimeVersion": "coracle://1"},
                },
            }));
        }
        world
    }

    fn server(&mut self, number: usize) -> &mut Server {
        &mut self.state.infrastructure.servers[number]
    }

    fn member(&mut self, number: usize) -> &mut Member {
        self.server(number).member.as_mut().unwrap()
    }

    fn probe(&mut self, number: usize) -> &mut NodeProbe {
        &mut self.state.infrastructure.probes.nodes[number - 1]
    }

    fn lose(&mut self, number: usize) {
        *self.server(number) =
            Server { name: NAMES[number].into(), contact: Contact::Silent, ..Server::default() };
        self.probe(number).kubelet_fault = Some("no answer".into());
    }

    fn certificate(&mut self, lifetime_days: i64, days_left: i64) {
        let not_after = NOW + days_left * DAY;
        self.server(0).certificates = vec![Certificate {
            name: "ca".into(),
            not_before: not_after - lifetime_days * DAY,
            not_after,
        }];
    }

    #[track_caller]
    fn shows(&mut self, expected: &str) {
        self.state.replace(Kind::Node, self.nodes.clone());
        let commands = Commands { kubectl: "kubectl".into(), choice: String::new() };
        let problems = super::problems(&self.state, &commands, at(NOW));
        let lines: Vec<_> =
            problems.iter().map(|one| format!("{}: {}", one.subject, one.reason)).collect();
        assert_eq!(lines.join(", "), expected);
    }
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn a_lost_server_is_one_line_and_so_is_a_lost_quorum() {
    let mut world = World::healthy();
    world.shows("");
    world.lose(2);
    world.shows("node c: ServerDown");
    world.nodes[2]["status"]["conditions"][0]["status"] = json!("Unknown");
    world.shows("node c: ServerDown");
    world.state.known = vec![Problem::new("node c", "CutOff", "", "")];
    world.shows("node c: CutOff");
    world.lose(1);
    world.nodes.clear();
    world.server(0).store_fault = Some("no leader".into());
    world.shows("store: Unavailable, node c: CutOff");
}

#[test]
fn an_election_is_no_split() {
    let mut world = World::healthy();
    world.member(1).leader = Some("b".into());
    world.shows("");
    world.member(1).voters = vec!["b".into()];
    world.shows("store: Split");
}

#[test]
fn lag_and_lack_of_room_are_told_once() {
    let mut world = World::healthy();
    world.server(1).store_fault = Some("no answer in time".into());
    world.shows("");
    world.member(1).applied_index = 10;
    world.shows("node b: Lagging");
    let mut world = World::healthy();
    (0..3).for_each(|number| world.member(number).used_bytes = 950);
    world.shows("store: QuotaNearlyFull");
    (0..3).for_each(|number| world.server(number).alarms = vec!["NOSPACE".into()]);
    world.member(2).repairs = Some(1);
    world.shows("store: NOSPACE, store: Repaired");
}

#[test]
fn a_fault_of_the_network_hides_its_effects() {
    let mut world = World::healthy();
    world.probe(1).reaches_pods = Some(false);
    world.shows("node b: PodsUnreachable");
    world.probe(2).reaches_pods = Some(false);
    world.shows("node a: PodsUnreachable");
    world.nodes[0]["status"]["conditions"][1]["status"] = json!("True");
    world.shows("node a: PodNetworkProblem");
    world.nodes[2]["spec"]["podCIDR"] = json!("10.244.1.128/25");
    world.shows("node c: OverlappingRanges");
}

#[test]
fn only_nodes_of_one_host_may_share_an_address() {
    let mut world = World::healthy();
    world.nodes[2]["status"]["addresses"][0]["address"] = json!("192.0.2.1");
    world.shows("node b: DuplicateAddress");
    world.nodes[2]["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"] = json!(10251);
    world.shows("");
}

#[test]
fn a_certificate_is_a_problem_only_once_its_renewal_is_overdue() {
    let late = "certificate ca: Expiring";
    for (lifetime, left, expected) in [(365, 65, ""), (365, 20, late), (10, 3, ""), (10, -3, late)]
    {
        let mut world = World::healthy();
        world.certificate(lifetime, left);
        world.shows(expected);
    }
}

#[test]
fn backups_and_history_are_judged_from_the_start_of_the_server() {
    let mut world = World::healthy();
    world.server(0).backups.last = Some(NOW - 9 * DAY);
    world.shows("");
    world.server(0).backups.every_seconds = Some(3600);
    world.state.infrastructure.history_begins = Some(at(NOW - 60));
    world.shows("the scheduled backup: BackupOverdue, history: HistoryLost");
    world.member(0).last_erasure = Some(NOW - 60);
    world.shows("the scheduled backup: BackupOverdue");
    world.member(0).last_erasure = None;
    world.server(0).started = NOW - 59;
    world.shows("");
}

#[test]
fn a_backup_may_fail_across_a_restart() {
    for (uptime, expected) in [(60, ""), (180, "the scheduled backup: BackupFailed")] {
        let mut world = World::healthy();
        world.server(0).backups.failure = Some("connection refused".into());
        world.server(0).started = NOW - uptime;
        world.shows(expected);
    }
}

#[test]
fn parts_and_clocks_of_other_hosts_count() {
    let mut world = World::healthy();
    let failed = PartState {
        name: "dns".into(),
        failed_at: Some(NOW - DAY),
        last_failure: Some("no socket".into()),
        ..PartState::default()
    };
    world.server(1).parts = vec![failed];
    world.probe(2).clock_ahead_seconds = Some(-300);
    world.shows("node c: ClockSkew, part dns: Down");
    world.server(1).parts[0].running = true;
    world.probe(2).clock_ahead_seconds = Some(2);
    world.shows("");
}

#[test]
fn a_cut_between_two_other_nodes_is_one_line_unless_one_of_them_is_lost() {
    let mut world = World::healthy();
    world.probe(1).unreached = vec!["c".into()];
    world.probe(2).unreached = vec!["b".into()];
    world.shows("node b: PodsUnreachable");
    world.lose(2);
    world.shows("node c: ServerDown");
}
