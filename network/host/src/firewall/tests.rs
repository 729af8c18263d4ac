//! Admission in real tables, read back by the programs that own them. Needs root.

use std::io::Write;
use std::process::{Command, Stdio};

use nix::sched::CloneFlags;

use super::*;
use crate::{Names, Protocol, program};

#[track_caller]
fn shell(script: &str) -> String {
    program::run("sh", &["-ec", script]).unwrap()
}

/// Moves the test's thread into a new network namespace with a firewall.
fn host(firewall: &str) -> Names {
    ::tests::unshare(CloneFlags::CLONE_NEWNET);
    for tool in ["nft", "iptables-nft", "iptables-legacy"] {
        ::tests::require_tool(tool);
    }
    shell(firewall);
    Names::of("abcd")
}

fn admit(names: &Names, traffic: &Traffic) {
    Admission::start(names, traffic).unwrap();
}

fn verdicts(names: &Names) -> Vec<(String, bool)> {
    survey(Some(names)).unwrap().into_iter().map(|one| (one.name, one.admits)).collect()
}

fn hosts(peer: &str) -> Traffic {
    let peers =
        Peers { addresses: vec![peer.parse().unwrap()], protocol: Protocol::Udp, port: 8472 };
    let ranges = ["10.244.0.0/16", "fd00::/56"].map(|range| range.parse().unwrap());
    Traffic::Hosts { ranges: ranges.into(), peers: Some(peers) }
}

#[test]
#[ignore = "needs root"]
fn iptables_reads_saves_and_restores_our_rules() {
    for iptables in ["iptables-nft", "iptables-legacy"] {
        let names = host(&format!(
            "{iptables} -N DOCKER-USER; {iptables} -A FORWARD -j DOCKER-USER; {iptables} -P FORWARD DROP
             {iptables} -N ufw-reject; {iptables} -A ufw-reject -m comment --comment 'all else' -j REJECT
             {iptables} -A INPUT -j ufw-reject; {iptables} -A OUTPUT -d 192.0.2.1 -j DROP"
        ));
        let list = || shell(&format!("{iptables} -S"));
        let (before, pods) = (list(), Traffic::of_pods(&names, false));
        admit(&names, &hosts("192.0.2.7"));
        admit(&names, &hosts("192.0.2.8"));
        assert!(verdicts(&names).iter().all(|(_, admits)| !admits));
        admit(&names, &pods);
        let mut found = verdicts(&names);
        found.sort();
        assert_eq!(found, [("Docker".to_owned(), true), ("ufw".to_owned(), true)]);
        let admitted = list();
        for rule in [
            "-A INPUT -i cora-abcd -m comment",
            "-A INPUT -s 192.0.2.8/32 -p udp -m udp --dport 8472 -m comment",
            "-A FORWARD -s 10.244.0.0/16 -d 10.244.0.0/16 -m comment",
            "-A FORWARD -o cora-abcd -m conntrack --ctstate RELATED,ESTABLISHED -m comment",
            "-A FORWARD -o cvabcd-+ -m conntrack --ctstate DNAT -m comment",
        ] {
            assert_eq!(admitted.matches(rule).count(), 1, "{rule} in {admitted}");
        }
        assert!(!admitted.contains("192.0.2.7") && !admitted.contains("OUTPUT -o"), "{admitted}");
        shell(&format!("saved=$({iptables}-save); echo \"$saved\" | {iptables}-restore"));
        admit(&names, &pods);
        withdraw(&Names::of("abce")).unwrap();
        assert_eq!(list(), admitted);
        withdraw(&names).unwrap();
        assert_eq!(list(), before);
    }
}

#[test]
#[ignore = "needs root"]
fn the_command_of_a_survey_admits_pods() {
    let nft =
        "nft 'add table inet mine; add chain inet mine in { type filter hook forward priority 0; }
               add rule inet mine in counter reject'";
    for (name, firewall) in [
        ("iptables", "iptables-nft -P FORWARD DROP"),
        ("iptables-legacy", "iptables-legacy -P OUTPUT DROP"),
        ("nftables (table inet mine)", nft),
    ] {
        let names = host(firewall);
        assert_eq!(verdicts(&names), [(name.to_owned(), false)]);
        shell(&survey(Some(&names)).unwrap()[0].command.replace("iptables ", "iptables-nft "));
        assert_eq!(verdicts(&names), [(name.to_owned(), true)]);
    }
}

#[test]
#[ignore = "needs root"]
fn only_chains_that_drop_by_default_get_rules() {
    let names = host(
        "nft 'add table inet mine; add chain inet mine closed { type filter hook input priority 0; policy drop; }
         add chain inet mine open { type filter hook forward priority 0; }
         add rule inet mine open ip daddr 192.0.2.1 drop'",
    );
    let list = |chain| shell(&format!("nft -s list chain inet mine {chain}"));
    admit(&names, &hosts("192.0.2.7"));
    for rule in ["ip6 saddr fd00::/56 ip6 daddr fd00::/56", "ip saddr 192.0.2.7 udp dport 8472"] {
        let rule = format!("\t{rule} counter accept comment \"coracle-abcd-hosts-");
        assert!(list("closed").contains(&rule), "{}", list("closed"));
    }
    assert!(!list("open").contains("coracle"));
    shell("nft 'add chain inet mine closed { policy accept; }'");
    admit(&names, &hosts("192.0.2.7"));
    assert!(!list("closed").contains("coracle"));
}

#[test]
#[ignore = "needs root"]
fn changes_of_rules_and_policies_are_noticed() {
    host("true");
    let mut changes = Changes::default();
    assert!(changes.happened());
    for change in [
        "iptables-nft -P INPUT DROP",
        "iptables-legacy -A INPUT -j ACCEPT",
        "iptables-legacy -P FORWARD DROP",
        "ip6tables-legacy -A INPUT -j ACCEPT",
        "ip6tables-legacy -P OUTPUT DROP",
    ] {
        assert!(!changes.happened(), "before {change}");
        shell(change);
        assert!(changes.happened(), "{change}");
    }
}

#[test]
#[ignore = "needs root"]
fn firewalld_admits_pods_whose_interfaces_lead_to_its_trusted_zone() {
    let names = host(
        r#"nft 'add table inet firewalld; add chain inet firewalld filter_IN_trusted
        add chain inet firewalld filter_INPUT { type filter hook input priority 10; }
        add rule inet firewalld filter_INPUT reject
        insert rule inet firewalld filter_INPUT iifname "cora-abcd" goto filter_IN_trusted'"#,
    );
    assert_eq!(verdicts(&names), [("firewalld".to_owned(), false)]);
    shell(
        r#"nft 'insert rule inet firewalld filter_INPUT iifname "cvabcd-*" jump filter_IN_trusted'"#,
    );
    assert_eq!(verdicts(&names), [("firewalld".to_owned(), true)]);
}

#[test]
#[ignore = "needs root"]
fn a_table_that_refuses_is_named_with_the_command() {
    let names = host("true");
    // The table is closed to others while the socket of its owner is open.
    let mut owner =
        Command::new("nft").arg("-i").stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let table = "add table ip shut { flags owner; chain in { type filter hook input priority 0; policy drop; }; }";
    writeln!(owner.stdin.as_ref().unwrap(), "{table}").unwrap();
    shell("until nft list table ip shut; do sleep 0.02; done");
    let traffic = Traffic::of_pods(&names, false);
    let warning = admission::reconcile(&traffic.mark(&names), Some(&traffic))[0].warning();
    owner.wait().unwrap();
    assert!(
        warning.starts_with("the firewall nftables (table ip shut) may block pods"),
        "{warning}"
    );
    assert!(
        warning.contains("with: nft 'insert rule ip shut in iifname \"cora-abcd\""),
        "{warning}"
    );
}
