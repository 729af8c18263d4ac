//! The span of a request in the log.

use objects::Identity;

use crate::harness::World;

#[tokio::test]
async fn a_warning_names_its_request_at_the_default_level() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().with_env_filter("info").with_ansi(false);
    // Global, because other tests' threads would decide for a scoped one which events are enabled.
    subscriber.with_writer(log.reopen().unwrap()).init();
    let mut world = World::new().await;
    world.identify(Some(Identity::new("logged", &[])));
    world.get("/api/v1/nodes?token=secret").await.refusal(403);
    let log = std::fs::read_to_string(log).unwrap();
    let line = r#"WARN request{verb="list" path="/api/v1/nodes" user="logged"}: "#;
    assert!(log.contains(line), "{log}");
}
