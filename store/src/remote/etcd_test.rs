//! The conformance cases against a real etcd, which proves the cases.

use std::time::Duration;

use super::testing::Etcd;
use crate::conformance::{self, wire};

/// Timeout of a case, which then counts as failed.
const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn etcd_passes_the_conformance_cases() {
    let program = tests::require_etcd("etcd");
    let wanted = wanted();
    let mut differ = Vec::new();
    let mut next = Etcd::start(&program);
    for case in conformance::cases().into_iter().filter(|case| case.name.contains(&wanted)) {
        // The next etcd starts while this one works.
        let mut etcd = std::mem::replace(&mut next, Etcd::start(&program));
        let remote = etcd.connect().await;
        let outcome = tokio::time::timeout(TIMEOUT, case.holds_for(remote)).await;
        if !matches!(outcome, Ok(true)) {
            eprintln!("etcd differs: {}", case.name);
            differ.push(case.name);
        }
    }
    assert!(differ.is_empty(), "etcd differs in {differ:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn etcd_passes_the_grpc_cases() {
    let program = tests::require_etcd("etcd");
    let wanted = wanted();
    let mut differ = Vec::new();
    let mut next = Etcd::start(&program);
    for case in wire::cases().into_iter().filter(|case| case.name.contains(&wanted)) {
        let mut etcd = std::mem::replace(&mut next, Etcd::start(&program));
        let holding = case.holds_for(etcd.connect().await.channel());
        if !matches!(tokio::time::timeout(TIMEOUT, holding).await, Ok(true)) {
            eprintln!("etcd differs: {}", case.name);
            differ.push(case.name);
        }
    }
    assert!(differ.is_empty(), "etcd differs in {differ:?}");
}

/// `ETCD_CASES` selects the cases whose name contains it.
fn wanted() -> String {
    std::env::var("ETCD_CASES").unwrap_or_default()
}
