//! Simulated years of rotation, and crashes before every file change, on real files with a fake clock.

use std::path::Path;

use rustls_pki_types::{CertificateDer, UnixTime};
use time::{Duration, OffsetDateTime};

use super::phase::{Phase, Step};
use super::record::Pace;
use super::rollover::Rollover;
use super::round::{Round, round, round_after};
use super::service_accounts::public_keys;
use crate::cluster::{AuthorityKind, Bundle, HostNames, Settings, validity_of_pem};
use crate::files::{Pair, crash};

fn host() -> HostNames {
    HostNames { node_name: "node-1".into(), addresses: vec![], service_address: None }
}

fn settings() -> Settings {
    Settings {
        leaf_lifetime: Duration::days(10),
        authority_lifetime: Duration::days(60),
        ..Settings::default()
    }
}

fn begin() -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::days(20_000)
}

fn run(directory: &Path, now: OffsetDateTime) -> Round {
    round(directory, &host(), &settings(), now).expect("a round")
}

fn phase(directory: &Path, kind: AuthorityKind, now: OffsetDateTime) -> Phase {
    let settings = settings();
    let rollover = Rollover::read(directory, kind, &settings, now).expect("readable");
    rollover.expect("an authority").phase()
}

/// True if a verifier that trusts `bundle` accepts `pair` at `now`.
fn trusts(bundle: &str, pair: &Pair, now: OffsetDateTime) -> bool {
    let roots = crate::tls::roots(bundle).expect("a bundle");
    let verifier = crate::chain_verifier(roots).expect("a verifier");
    let chain: Vec<CertificateDer<'static>> = crate::tls::chain(pair).expect("a chain");
    let now = u64::try_from(now.unix_timestamp()).expect("after the epoch");
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(now));
    verifier.verify_client_cert(&chain[0], &chain[1..], now).is_ok()
}

#[test]
#[ignore = "takes long"]
fn every_presented_certificate_is_trusted_over_years() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let directory = directory.path();
    let mut now = begin();
    let mut last = run(directory, now);
    let (founder, end) = (last.pki.ca.certificate_pem().to_owned(), now + Duration::days(170));
    let mut steps = Vec::new();
    while now < end {
        assert!(last.next > now, "the next round is in the future");
        now = last.next;
        let former = last;
        last = run(directory, now);
        steps.append(&mut last.steps);
        for held in std::mem::take(&mut last.held) {
            assert!(held.take(directory, now).expect("a step"));
            steps.push((held.kind, held.step));
            last = run(directory, now);
        }
        // Processes that have reloaded the files and those that have not accept each other.
        let pairs = [&last.pki.apiserver_kubelet_client, &former.pki.apiserver_kubelet_client];
        for bundle in [last.pki.ca.certificate_pem(), former.pki.ca.certificate_pem()] {
            for pair in pairs {
                let validity = validity_of_pem(&pair.certificate).expect("a certificate");
                if validity.not_after > now {
                    assert!(trusts(bundle, pair, now), "at {now}");
                }
            }
        }
        assert!(last.expiries.iter().all(|one| one.validity.not_after > now), "at {now}");
    }
    steps.retain(|(kind, _)| *kind == AuthorityKind::Etcd);
    assert!(steps.len() >= 9, "{steps:?}");
    for (at, (_, step)) in steps.iter().enumerate() {
        assert_eq!(*step, Step::ALL[at % 3]);
    }
    assert_ne!(founder, last.pki.ca.certificate_pem());
}

#[test]
fn a_round_takes_a_due_step_only_near_the_end_of_the_authority() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let directory = directory.path();
    let kind = AuthorityKind::Kubernetes;
    let day = |days: i64| begin() + Duration::days(days);
    let announce = |now: OffsetDateTime| {
        let pace = Some(Pace::Every(Duration::HOUR));
        super::advance(directory, kind, &settings(), Step::Announce, pace, now).expect("announced");
    };
    run(directory, begin());
    announce(day(30));
    let overtaken = run(directory, day(31)).held[0];
    announce(day(31));
    assert!(!overtaken.take(directory, day(31)).expect("readable"), "there is a new time");

    // The first authority expires on day 60.
    for (days, step, is_held) in [
        (32, Step::Switch, true),
        (56, Step::Switch, true),
        (58, Step::Switch, false),
        (59, Step::Retire, true),
        (61, Step::Retire, false),
    ] {
        let round = run(directory, day(days));
        assert_eq!(round.held.iter().any(|held| held.kind == kind), is_held, "day {days}");
        assert_eq!(round.steps.contains(&(kind, step)), !is_held, "day {days}");
        assert!(round.next > day(days), "there is no busy loop");
    }
}

#[test]
fn an_idle_round_changes_nothing() {
    let directory = tempfile::tempdir().expect("temporary directory");
    run(directory.path(), begin());
    crash::after(0);
    run(directory.path(), begin() + Duration::days(1));
    crash::after(usize::MAX);
}

/// Everything on disk, by name.
fn files(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let contents = std::fs::read(&path).expect("readable");
            found.push((path.display().to_string(), contents));
        }
    }
    found.sort();
    found
}

/// Takes one step by command, then runs a round.
fn roll(directory: &Path, step: Step, now: OffsetDateTime) -> Result<(), crate::Error> {
    let settings = settings();
    let rollover = Rollover::read(directory, AuthorityKind::Kubernetes, &settings, now)?;
    rollover.expect("an authority").take(step, Pace::ByHand, now)?;
    round(directory, &host(), &settings, now).map(drop)
}

#[test]
#[ignore = "takes long"]
fn a_crash_before_any_file_change_is_repaired_by_a_retry() {
    for (at, step) in Step::ALL.into_iter().enumerate() {
        let mut crashes = 0;
        loop {
            let directory = tempfile::tempdir().expect("temporary directory");
            let directory = directory.path();
            let mut before = run(directory, begin());
            for former in &Step::ALL[..at] {
                roll(directory, *former, begin()).expect("a step");
                before = run(directory, begin());
            }
            crash::after(crashes);
            let outcome = roll(directory, step, begin());
            crash::after(usize::MAX);
            // After a restart, clients from before the crash are still accepted.
            let found = run(directory, begin());
            let former = &before.pki.apiserver_kubelet_client;
            let retired = step == Step::Retire;
            if !retired {
                assert!(trusts(found.pki.ca.certificate_pem(), former, begin()), "{step:?}");
            }
            assert!(trusts(before.pki.ca.certificate_pem(), former, begin()));
            let new = &found.pki.apiserver_kubelet_client;
            assert!(trusts(before.pki.ca.certificate_pem(), new, begin()), "{step:?} {crashes}");
            assert!(trusts(found.pki.ca.certificate_pem(), new, begin()), "{step:?} {crashes}");
            assert!(!public_keys(directory).expect("readable").is_empty());
            roll(directory, step, begin()).expect("once more");
            let whole = files(directory);
            run(directory, begin());
            assert_eq!(files(directory), whole, "{step:?} {crashes}");
            let expected = match step {
                Step::Announce | Step::Switch => 2,
                Step::Retire => 1,
            };
            let ca = std::fs::read_to_string(directory.join("ca.crt")).expect("readable");
            assert_eq!(Bundle::parse(&ca).expect("a bundle").certificates().len(), expected);
            assert_eq!(public_keys(directory).expect("readable").len(), expected);
            if outcome.is_ok() {
                break;
            }
            crashes += 1;
        }
        assert!(crashes > 3, "{step:?} changes files");
    }
}

#[test]
fn steps_have_an_order() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let directory = directory.path();
    let (kind, settings) = (AuthorityKind::Etcd, settings());
    run(directory, begin());
    let take = |step| {
        let rollover = Rollover::read(directory, kind, &settings, begin()).expect("readable");
        rollover.expect("an authority").take(step, Pace::ByHand, begin())
    };
    assert!(take(Step::Switch).is_err());
    take(Step::Retire).expect("there is nothing to retire");
    take(Step::Announce).expect("announced");
    assert!(take(Step::Retire).is_err());
    take(Step::Switch).expect("switched");
    assert!(take(Step::Announce).is_err());
    take(Step::Retire).expect("retired");
    assert_eq!(phase(directory, kind, begin()), Phase::Settled);
}

#[test]
fn a_successor_from_another_host_is_used() {
    let (first, second) = (tempfile::tempdir(), tempfile::tempdir());
    let (first, second) = (first.expect("a directory"), second.expect("a directory"));
    let kind = AuthorityKind::Etcd;
    let settings = settings();
    run(first.path(), begin());
    std::fs::create_dir_all(second.path().join("etcd")).expect("made");
    let copy = |name: &str| {
        std::fs::copy(first.path().join(name), second.path().join(name)).expect("copied");
    };
    ["etcd/ca.crt", "etcd/ca.key"].into_iter().for_each(copy);
    run(second.path(), begin());
    let take = |directory: &Path, step| {
        let rollover = Rollover::read(directory, kind, &settings, begin()).expect("readable");
        rollover.expect("an authority").take(step, Pace::ByHand, begin()).expect("taken");
    };
    take(first.path(), Step::Announce);
    ["etcd/ca.next.crt", "etcd/ca.next.key"].into_iter().for_each(copy);
    for step in Step::ALL {
        take(first.path(), step);
        take(second.path(), step);
        let read = |directory: &Path| std::fs::read(directory.join("etcd/ca.crt")).expect("read");
        assert_eq!(read(first.path()), read(second.path()), "{step:?}");
    }
}

#[test]
fn an_expired_leaf_of_an_external_authority_stops_a_start_but_not_a_running_cluster() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let (directory, kubeconfig) = (directory.path().join("pki"), directory.path().join("admin"));
    let started = run(&directory, begin());
    std::fs::remove_file(directory.join("etcd/ca.key")).expect("removed");
    let later = begin() + Duration::days(11);
    let refusal = round(&directory, &host(), &settings(), later).err().expect("refused");
    assert!(matches!(refusal, crate::Error::Unsigned(_)), "{refusal}");

    let kept = started.pki.etcd_peer.certificate.clone();
    let next = round_after(&started.pki, later).expect("the round succeeds");
    assert_eq!(next.pki.etcd_peer.certificate, kept);
    assert_ne!(next.pki.apiserver.certificate, started.pki.apiserver.certificate, "renewed");
    assert!(next.next > later + Duration::HOUR, "there is no busy loop");
    next.pki.ensure_admin_kubeconfig(&kubeconfig, "https://a:1").expect("the others go on");
    let peer = next.expiries.iter().find(|one| one.name == "etcd-peer").expect("listed");
    assert!(peer.needs_manual_renewal(later));

    // The request's certificate is used as soon as it is there.
    let read = |name: &str| std::fs::read_to_string(directory.join(name)).expect("read");
    let request = crate::x509::Request::from_pem(&read("etcd/peer.csr")).expect("a request");
    let key = crate::x509::PrivateKey::from_pem(&read("etcd/peer.key")).expect("a key");
    assert_eq!(request.public_key_der(), key.public_key_der());
}

#[test]
fn an_expired_external_authority_does_not_stop_a_running_cluster() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let started = run(directory.path(), begin());
    std::fs::remove_file(directory.path().join("front-proxy-ca.key")).expect("removed");
    let later = begin() + Duration::days(61);
    let refusal = round(directory.path(), &host(), &settings(), later).err().expect("refused");
    assert!(refusal.to_string().contains("expired"), "{refusal}");
    let next = round_after(&started.pki, later).expect("the round succeeds");
    assert_eq!(next.pki.front_proxy_client.certificate, started.pki.front_proxy_client.certificate);
}

#[test]
fn an_authority_without_its_key_is_left_alone() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let directory = directory.path();
    run(directory, begin());
    std::fs::remove_file(directory.join("etcd/ca.key")).expect("removed");
    let settings = settings();
    let later = begin() + Duration::days(50);
    let rollover = Rollover::read(directory, AuthorityKind::Etcd, &settings, later);
    let rollover = rollover.expect("readable").expect("an authority");
    assert_eq!(rollover.next(later), super::Next::Never);
    let refusal = rollover.take(Step::Announce, Pace::ByHand, later).expect_err("refused");
    assert!(refusal.to_string().contains("key is not here"), "{refusal}");
    let found = super::expiries(directory, &settings, later).expect("readable");
    let of = |name: &str| found.iter().find(|one| one.name == name).expect("listed");
    assert!(
        of("etcd-ca").needs_manual_renewal(later) && of("etcd-server").needs_manual_renewal(later)
    );
    assert!(!of("ca").needs_manual_renewal(later) && !of("apiserver").needs_manual_renewal(later));
}
