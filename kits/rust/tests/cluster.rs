//! The kit against the program of the same build.

use std::path::Path;
use std::time::{Duration, SystemTime};

use coracle_kube::{Cluster, Error, Level, Options};
use tests::Answer;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn options() -> Options {
    Options { binary: Some(tests::built("coracle")), ..Options::default() }
}

/// The workspace builds kube without TLS, so requests go through kubectl.
fn kubectl(kubeconfig: &Path, line: &str) -> Answer {
    let cache = tempfile::tempdir().unwrap();
    let words: Vec<&str> = line.split(' ').collect();
    tests::run(&mut tests::kubectl(kubeconfig, cache.path(), words.as_slice()), "")
}

#[tokio::test]
async fn the_controller_has_its_own_configuration_and_meets_faults() {
    let crds = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../testdata/widgets.yaml")];
    let options = Options { crds, level: Some(Level::Api), ..options() };
    let cluster = Cluster::start(options).await.unwrap();
    let config = cluster.config().await.unwrap();
    let controller = cluster.controller_config().await.unwrap();
    assert_eq!(config.cluster_url.to_string().trim_end_matches('/'), cluster.server());
    let user = |config: &kube::Config| serde_json::to_value(&config.auth_info).unwrap();
    assert_ne!(user(&config), user(&controller));

    cluster.set_rules("faults: [{fault: error, resource: widgets, times: always}]").await.unwrap();
    kubectl(cluster.kubeconfig(), "get widgets").ok();
    kubectl(cluster.controller_kubeconfig(), "get widgets").err();
    cluster.clear_rules().await.unwrap();
    kubectl(cluster.controller_kubeconfig(), "get widgets").ok();
    cluster.wait_until_quiet(&[]).await.unwrap();
    let report = cluster.report(&["--user=controller"]).await.unwrap();
    assert!(report["requests"].to_string().contains("widgets"), "{report}");

    let kubeconfig = cluster.kubeconfig().to_owned();
    cluster.stop().await.unwrap();
    assert!(!kubeconfig.exists());
}

#[tokio::test]
async fn nodes_states_and_the_clock_are_controlled() {
    let options = Options { clock_start: Some("-48h".to_owned()), ..options() };
    let cluster = Cluster::start(options).await.unwrap();
    cluster.save(None).await.unwrap();
    kubectl(cluster.kubeconfig(), "create configmap later").ok();
    cluster.reset(None).await.unwrap();
    assert!(kubectl(cluster.kubeconfig(), "get configmap later").err().contains("NotFound"));

    cluster.add_node("extra", &[]).await.unwrap();
    cluster.stop_node("extra").await.unwrap();
    cluster.start_node("extra").await.unwrap();
    kubectl(cluster.kubeconfig(), "get node extra").ok();
    cluster.remove_node("extra").await.unwrap();
    assert!(kubectl(cluster.kubeconfig(), "get node extra").err().contains("NotFound"));

    let before = cluster.now().await.unwrap();
    assert!(before + DAY < SystemTime::now());
    cluster.advance("24h", &[]).await.unwrap();
    assert!(cluster.now().await.unwrap() >= before + DAY);

    let refusal = cluster.set_rules("pods: [{redy: false}]").await.unwrap_err();
    assert!(refusal.to_string().contains("redy"), "{refusal}");

    let kubeconfig = cluster.kubeconfig().to_owned();
    drop(cluster);
    tests::eventually("the end of the cluster", || !kubeconfig.exists());
}

#[tokio::test]
async fn a_failed_start_tells_why() {
    let missing = Options { apply: vec!["no-such-manifest.yaml".into()], ..options() };
    let error = Cluster::start(missing).await.unwrap_err();
    assert!(matches!(&error, Error::Start { log, .. } if log.contains("no-such-manifest.yaml")));
    let absent = Options { binary: Some("/no/coracle".into()), ..options() };
    let error = Cluster::start(absent).await.unwrap_err();
    assert!(error.to_string().contains("/no/coracle; set CORACLE"), "{error}");
}

/// Other tests may have clusters meanwhile.
#[tokio::test]
async fn the_default_is_never_another_cluster() {
    let start = || Cluster::start(Options { level: Some(Level::Api), ..options() });
    let default = || std::env::var("KUBECONFIG").unwrap();
    let first = start().await.unwrap();
    assert!([first.kubeconfig(), Path::new("/dev/null")].contains(&Path::new(&default())));
    let _second = start().await.unwrap();
    assert_eq!(default(), "/dev/null");
    assert!(kube::Config::infer().await.is_err());
}

#[tokio::test]
async fn a_test_that_panics_shows_the_summary_of_its_cluster() {
    if std::env::var_os("FAILING_TEST").is_some() {
        let cluster =
            Cluster::start(Options { level: Some(Level::Api), ..options() }).await.unwrap();
        kubectl(cluster.controller_kubeconfig(), "create configmap No_Name").ok();
        return;
    }
    let mut itself = std::process::Command::new(std::env::current_exe().unwrap());
    itself.args(["--nocapture", "a_test_that_panics"]).env("FAILING_TEST", "1");
    let failed = tests::run(&mut itself, "");
    assert!(failed.stderr.contains("summary of the cluster:\nRefused requests"), "{failed:?}");
}
