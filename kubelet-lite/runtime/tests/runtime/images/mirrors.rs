//! Pulls by a node's settings. The registries' own names are on loopback too.

use container_runtime::image::{Credentials, Error, ImageRecord, Reference, Registries, pull};
use runtime_contract::PullAuth;

use super::pulls::{credentials, version};
use super::registry::{Access, Fault, Registry};
use super::support::{TestStore, digest};

async fn pull_by(
    test: &TestStore,
    registries: &Registries,
    image: &str,
    credentials: Option<Credentials>,
) -> Result<ImageRecord, Error> {
    pull(&test.store, registries, &Reference::parse(image).unwrap(), credentials).await
}

fn yaml(test: &TestStore, text: &str) -> Registries {
    let file = Some(test.file("registries.yaml", text.as_bytes()));
    Registries { file, ..Registries::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn mirrors_are_asked_in_turn_with_their_own_names_and_credentials() {
    let (test, made) = (TestStore::new(), version("1"));
    let (empty, full) = (Registry::start(Access::Open).await, Registry::start(Access::Basic).await);
    full.add("1", &made.manifest, &[&made]);
    let (first, second) = (empty.address, full.address);
    let text = format!(
        "mirrors: {{registry.invalid: {{endpoint: ['127.0.0.1:1', '{first}', 'http://{second}'],\n\
        \x20 rewrite: {{'^library/(.*)': 'team/$1'}}}}}}\n\
         configs: {{'{second}': {{auth: {{username: u, password: p}}}}}}"
    );
    let registries = Registries { mirrors_only: true, ..yaml(&test, &text) };
    let image = "registry.invalid/library/web:1";
    let pulled = pull_by(&test, &registries, image, credentials("of the pod")).await.unwrap();
    assert_eq!(pulled.references, [image]);
    let by_digest = format!("GET {}?ns=registry.invalid", digest(&made.manifest));
    assert_eq!(full.asked(), ["HEAD 1?ns=registry.invalid", by_digest.as_str()]);

    let failed = pull_by(&test, &registries, "registry.invalid/library/web:2", None).await;
    let failed = failed.unwrap_err();
    assert!(failed.depends_on_credentials());
    for part in
        ["127.0.0.1:1 cannot be".to_owned(), format!("{first} has no"), format!("{second} has no")]
    {
        assert!(failed.to_string().contains(&part), "{failed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_may_not_resolve_gives_content_until_it_breaks_off() {
    let (test, made, stale) = (TestStore::new(), version("1"), version("stale"));
    let (mirror, own) = (Registry::start(Access::Open).await, Registry::start(Access::Open).await);
    mirror.add("1", &stale.manifest, &[&stale, &made]);
    own.add("1", &made.manifest, &[&made]);
    mirror.fail(&made.blobs[0], &[Fault::BreakOff(700)]);
    let directory = test.directory.path().join("certs.d");
    std::fs::create_dir_all(directory.join("_default")).unwrap();
    let address = mirror.address;
    let hosts = format!("[host.'http://{address}']\ncapabilities = ['pull']\nheader.x-team = 'a'");
    std::fs::write(directory.join("_default/hosts.toml"), hosts).unwrap();
    let registries = Registries { directories: vec![directory], ..Registries::default() };

    let image = format!("{}/team/web:1", own.address);
    assert_eq!(pull_by(&test, &registries, &image, None).await.unwrap().id, digest(&made.config));
    assert_eq!(own.asked(), ["HEAD 1"]);
    let (manifest, port) = (digest(&made.manifest), own.address.port());
    assert_eq!(mirror.asked(), [format!("GET {manifest}?ns=127.0.0.1%3A{port} a")]);
    assert_eq!(own.requests(&made.blobs[0]), ["206 bytes=700-"]);
    assert_eq!(mirror.strays(), Vec::<String>::new(), "its header stays with it");
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_settings_ask_no_registry() {
    let (test, own) = (TestStore::new(), Registry::start(Access::Open).await);
    let image = format!("{}/team/web:1", own.address);
    let without_endpoints = Registries { mirrors_only: true, ..yaml(&test, "mirrors: {'*': {}}") };
    let refused = pull_by(&test, &without_endpoints, &image, None).await.unwrap_err();
    assert!(refused.to_string().contains("leave no endpoint"), "{refused}");
    let refused = pull_by(&test, &yaml(&test, "mirrors: ["), &image, None).await.unwrap_err();
    assert!(refused.to_string().contains("registries.yaml"), "{refused}");
    assert_eq!(own.asked(), Vec::<String>::new());
}

/// A password, an identity token and a registry token.
fn secrets() -> [Credentials; 3] {
    ["u", PullAuth::TOKEN_USER, PullAuth::BEARER_USER]
        .map(|user| Credentials { username: user.to_owned(), password: "p".to_owned() })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_without_tls_gets_no_secret_for_another_registry() {
    // Without a scheme, a mirror on loopback is tried with TLS first.
    for (access, scheme) in
        [(Access::Basic, "http://"), (Access::Bearer, "http://"), (Access::Basic, "")]
    {
        let test = TestStore::new();
        let mirror = Registry::start(access).await;
        let text = format!("mirrors: {{'*': {{endpoint: ['{scheme}{}']}}}}", mirror.address);
        let registries = Registries { mirrors_only: true, ..yaml(&test, &text) };
        for secret in secrets() {
            let failed = pull_by(&test, &registries, "registry.invalid/team/web:1", Some(secret));
            let failed = failed.await.unwrap_err().to_string();
            assert!(!mirror.has_seen_a_secret(), "{failed}");
            assert!(failed.contains("give it its own auth"), "{failed}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_server_without_tls_gets_a_password_only_on_the_registrys_host() {
    let test = TestStore::new();
    let made = version("1");
    let registry = Registry::start(Access::Bearer).await;
    let tokens = Registry::start(Access::Open).await;
    registry.add("1", &made.manifest, &[&made]);
    let image = format!("{}/team/web:1", registry.address);
    let registries = Registries::default();

    registry.set_realm(&format!("localhost:{}", tokens.address.port()));
    for secret in secrets() {
        let failed = pull_by(&test, &registries, &image, Some(secret)).await.unwrap_err();
        assert!(!tokens.has_seen_a_secret(), "{failed}");
    }
    registry.set_realm(&tokens.address.to_string());
    pull_by(&test, &registries, &image, credentials("p")).await.unwrap();
}
