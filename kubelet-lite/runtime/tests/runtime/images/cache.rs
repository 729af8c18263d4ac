//! The cache that the stores of several clusters share.

use std::fs;
use std::path::PathBuf;

use container_runtime::image::{Cache, Credentials, Reference, Registries, pull};
use serde_json::json;

use super::pulls::{credentials, entry, index, version};
use super::registry::{Access, REPOSITORY, Registry};
use super::support::{ARCHITECTURE, TestImage, TestStore, digest};

struct Setup {
    registry: Registry,
    directory: tempfile::TempDir,
}

impl Setup {
    async fn new(access: Access) -> Self {
        Self { registry: Registry::start(access).await, directory: tempfile::tempdir().unwrap() }
    }

    fn push(&self, text: &str) -> TestImage {
        let made = version(text);
        let platform = json!({ "os": "linux", "architecture": ARCHITECTURE });
        self.registry.add("1", &index(&[entry(&made.manifest, platform)]), &[&made]);
        made
    }

    /// Pulls into a new store, and returns the image's id. The registry is a mirror, since local names are not cached.
    async fn pull(&self, credentials: Option<Credentials>) -> String {
        let file = self.directory.path().join("registries.yaml");
        let endpoint = format!("http://{}", self.registry.address);
        let mut settings = json!({ "mirrors": { "registry.test": { "endpoint": [endpoint] } } });
        // A mirror without TLS gets only a password of its own.
        if let Some(Credentials { username, password }) = &credentials {
            let auth = json!({ "auth": { "username": username, "password": password } });
            settings["configs"] = json!({ self.registry.address.to_string(): auth });
        }
        fs::write(&file, settings.to_string()).unwrap();
        let registries = Registries {
            file: Some(file),
            mirrors_only: true,
            cache: Some(Cache::new(self.cache())),
            ..Registries::default()
        };
        let reference = Reference::parse(&format!("registry.test/{REPOSITORY}:1")).unwrap();
        let test = TestStore::new();
        pull(&test.store, &registries, &reference, credentials).await.unwrap().id
    }

    fn cache(&self) -> PathBuf {
        self.directory.path().join("cache")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_store_asks_only_for_the_tag_and_follows_it() {
    for login in [None, credentials("p")] {
        let setup = Setup::new(Access::Open).await;
        let made = setup.push("1");
        setup.pull(login).await;
        setup.registry.asked();
        let blobs = [&made.blobs[0], &made.config];
        assert!(blobs.iter().all(|blob| !setup.registry.requests(blob).is_empty()));

        assert_eq!(setup.pull(None).await, digest(&made.config));
        assert_eq!(setup.registry.methods(), ["HEAD"]);
        assert!(blobs.iter().all(|blob| setup.registry.requests(blob).is_empty()));

        let moved = setup.push("2");
        assert_eq!(setup.pull(None).await, digest(&moved.config));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_that_needs_credentials_is_not_cached() {
    for access in [Access::Basic, Access::Bearer] {
        let setup = Setup::new(access).await;
        setup.push("1");
        setup.pull(credentials("p")).await;
        assert!(!setup.cache().exists());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_entries_are_replaced() {
    let setup = Setup::new(Access::Open).await;
    let made = setup.push("1");
    setup.pull(None).await;
    for entry in fs::read_dir(setup.cache()).unwrap() {
        let path = entry.unwrap().path();
        let mut content = fs::read(&path).unwrap();
        content[0] ^= 1;
        fs::write(&path, content).unwrap();
    }
    for _ in 0..2 {
        assert_eq!(setup.pull(None).await, digest(&made.config));
    }
    assert_eq!(setup.registry.requests(&made.blobs[0]), ["200", "200"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unusable_cache_fails_no_pull() {
    let setup = Setup::new(Access::Open).await;
    let made = setup.push("1");
    fs::write(setup.cache(), "").unwrap();
    assert_eq!(setup.pull(None).await, digest(&made.config));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_registry_a_digest_is_served_and_a_tag_only_on_trust() {
    let setup = Setup::new(Access::Open).await;
    let made = setup.push("1");
    setup.pull(None).await;
    // It is bound and does not listen, so it refuses connections.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let mirror = format!("http://{}", closed.local_addr().unwrap());
    let pinned = format!("@{}", digest(&made.manifest));
    for (name, is_trusted, refusal) in [
        (pinned.as_str(), false, None),
        (":1", true, None),
        (":1", false, Some("--trust-image-cache")),
        (":2", true, Some("cannot be reached")),
    ] {
        let registries = Registries {
            mirrors: [("registry.test".to_owned(), mirror.clone())].into(),
            mirrors_only: true,
            cache: Some(Cache::new(setup.cache()).trusting_tags(is_trusted)),
            ..Registries::default()
        };
        let reference = Reference::parse(&format!("registry.test/{REPOSITORY}{name}")).unwrap();
        let test = TestStore::new();
        let pulled = pull(&test.store, &registries, &reference, None).await.map(|image| image.id);
        match refusal {
            None => assert_eq!(pulled.unwrap(), digest(&made.config), "{name}"),
            Some(part) => assert!(pulled.unwrap_err().to_string().contains(part), "{name}"),
        }
    }
}
