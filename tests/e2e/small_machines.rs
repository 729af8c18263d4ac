//! The memory budget, from its flag to the places that tell it.

use tests::{Up, coracle, run};

#[test]
fn the_budget_of_the_environment_reaches_status_and_metrics() {
    let cluster = Up::bare().env("CORACLE_MEMORY_BUDGET", "9MiB").start();
    let status = run(coracle().arg("status").arg("--data-dir").arg(&cluster.data_dir), "").stdout;
    assert!(status.contains("a budget of 9MiB for caches"), "{status}");
    let page = cluster.kubectl(&["get", "--raw", "/metrics"]).ok();
    assert!(page.contains("\ncoracle_memory_budget_bytes 9437184\n"), "{page}");
}
