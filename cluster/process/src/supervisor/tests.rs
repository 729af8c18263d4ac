use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use apiserver::ApiServer;
use futures::FutureExt;
use objects::Identity;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Supervisor;

/// A part that panics in its first `panics` runs.
async fn shaky((runs, panics): (Arc<AtomicU32>, u32), stop: CancellationToken) {
    let run = runs.fetch_add(1, Ordering::Relaxed) + 1;
    assert!(run > panics, "out of cheese in run {run}");
    stop.cancelled().await;
}

async fn until(mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.expect("the state is reached");
}

#[tokio::test(start_paused = true)]
async fn a_part_that_panics_is_restarted_and_the_others_are_not() {
    let supervisor = Supervisor::default();
    let stage = supervisor.stage();
    stage.part("steady", (Arc::default(), 0), shaky);
    stage.part("shaky", (Arc::default(), 2), shaky);
    let cause = "panicked: out of cheese in run 2";
    until(async || supervisor.parts()[1].down.as_deref() == Some(cause)).await;
    until(async || supervisor.parts()[1].down.is_none()).await;
    stage.stop().await;
    let rows: Vec<_> = supervisor.parts().iter().map(|part| (part.name, part.restarts)).collect();
    assert_eq!(rows, [("steady", 0), ("shaky", 2)]);
    assert!(supervisor.failed().now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_part_that_keeps_failing_ends_the_process_with_the_cause() {
    let supervisor = Supervisor::default();
    supervisor.stage().part("shaky", (Arc::default(), u32::MAX), shaky);
    assert_eq!(
        supervisor.failed().await.to_string(),
        "shaky failed again after 5 restarts: panicked: out of cheese in run 6"
    );
}

#[tokio::test(start_paused = true)]
async fn restarts_that_are_asked_for_are_no_failures_and_spare_vital_parts() {
    let supervisor = Supervisor::default();
    let (stage, runs) = (supervisor.stage(), Arc::<AtomicU32>::default());
    stage.part("steady", (runs.clone(), 0), shaky);
    stage.vital("store", |stop| stop.cancelled_owned());
    for run in 1..=10 {
        until(async || runs.load(Ordering::Relaxed) == run).await;
        supervisor.restart("steady");
        supervisor.restart("store");
    }
    until(async || supervisor.condition("steady").unwrap().run.restarts == 10).await;
    assert!(supervisor.condition("store").unwrap().is_running);
    assert!(supervisor.parts().iter().all(|part| part.restarts == 0 && part.down.is_none()));
    assert!(supervisor.failed().now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn only_a_job_may_end_by_itself() {
    let supervisor = Supervisor::default();
    let (stage, (sender, mut tokens)) = (supervisor.stage(), mpsc::unbounded_channel());
    stage.job("job", (), async |(), _| {});
    stage.part("part", sender, async |sender, stop| sender.send(stop).unwrap());
    let (first, _second) = (tokens.recv().await.unwrap(), tokens.recv().await);
    assert!(first.is_cancelled(), "what the first run has started goes on");
    assert_eq!((supervisor.parts()[0].restarts, supervisor.parts()[1].restarts), (0, 1));

    stage.vital("store", async |_| Err(anyhow::anyhow!("no space").context("cannot write")));
    assert_eq!(supervisor.failed().await.to_string(), "store: cannot write: no space");
}

#[tokio::test]
async fn a_part_that_is_down_shows_in_the_health_and_the_metrics_of_the_api() {
    let supervisor = Supervisor::default();
    let store = store::Embedded::open(store::Config::default()).await.unwrap();
    let ranges = "10.96.0.0/12".parse().unwrap();
    let mut config = apiserver::Config::new(store, ranges, (Ipv4Addr::LOCALHOST, 6443).into());
    config.parts = supervisor.health();
    let server = ApiServer::new(config).await.unwrap();
    let client = client::in_process(server.router(), Identity::new("admin", &["system:masters"]));
    let get = async |path: &str| {
        let response = client.send(http::Request::get(path).body(Vec::new().into()).unwrap()).await;
        let (head, body) = response.unwrap().into_parts();
        (
            head.status.as_u16(),
            String::from_utf8(body.collect_bytes().await.unwrap().into()).unwrap(),
        )
    };

    let stage = supervisor.stage();
    stage.part("scheduler", (Arc::default(), 1), shaky);
    until(async || {
        get("/metrics").await.1.contains("coracle_part_restarts_total{part=\"scheduler\"} 1")
    })
    .await;
    assert!(get("/livez?verbose").await.1.contains("[+]part/scheduler ok\n"));

    stage.vital("dns", async |_| Err(anyhow::anyhow!("no socket")));
    supervisor.failed().await;
    for endpoint in ["/livez", "/readyz"] {
        let (code, report) = get(endpoint).await;
        assert!(code == 500 && report.contains("[-]part/dns failed"), "{code}: {report}");
    }
    assert!(get("/livez/part/dns").await.1.contains("no socket"));
}
