//! The store that a user's clusters share.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use container_runtime::image::shared::Unwanted;
use container_runtime::image::{Reference, Registries, Store, pull};

use super::pulls::{credentials, version};
use super::registry::{Access, REPOSITORY, Registry};
use super::support::{TestStore, digest, layout, named};

struct User(TestStore);

impl User {
    fn new() -> Self {
        tests::require_root();
        Self(TestStore::new())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.directory.path().join(name)
    }

    fn cluster(&self, name: &str) -> Store {
        let root = self.path(name).join("runtime/images");
        Store::open_sharing(&root, Some(&self.path("shared"))).unwrap()
    }

    fn shared(&self) -> Store {
        Store::shared_within(&self.path("shared"))
    }

    /// Imports `app:dev`, whose file `version` has this text.
    fn import(&self, store: &Store, text: &str) {
        let archive = self.0.file("app.tar", &layout(&[(&version(text), named("app:dev"))]));
        store.import(&archive, |_| ()).unwrap();
    }

    /// The versions that are unpacked in the shared store.
    fn unpacked(&self) -> BTreeSet<String> {
        versions(self.shared().directory())
    }

    /// As `coracle image store --prune`.
    fn prune(&self) {
        self.shared().trim(Unwanted::All).unwrap();
        self.shared().tidy().unwrap();
    }

    /// A stopped cluster as 0.3.0 has left it: registered, without links, and with only a recipe for its layer.
    fn cluster_of_0_3(&self, name: &str, text: &str) {
        let cluster = self.cluster(name);
        self.import(&cluster, text);
        let shared = self.shared().directory().to_owned();
        fs::remove_dir_all(cluster.directory().join("linked")).unwrap();
        fs::remove_file(blob_of_layer(&shared, text)).unwrap();
        let index = fs::read_to_string(shared.join("index.json")).unwrap();
        fs::write(shared.join("index.json"), index.replace("is_linked", "unknown")).unwrap();
        let root = cluster.directory().canonicalize().unwrap();
        let hash = digest(root.as_os_str().as_encoded_bytes());
        fs::create_dir_all(shared.join("clusters")).unwrap();
        symlink(root, shared.join("clusters").join(&hash[7..23])).unwrap();
    }

    /// Opens the store as a start of the cluster does.
    fn start(&self, name: &str) -> Store {
        let store = self.cluster(name);
        store.link_all().unwrap();
        store
    }
}

fn blob_of_layer(store: &Path, text: &str) -> PathBuf {
    store.join("blobs/sha256").join(&digest(&version(text).blobs[0])[7..])
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn versions(store: &Path) -> BTreeSet<String> {
    let layers = fs::read_dir(store.join("layers")).into_iter().flatten();
    layers
        .filter_map(|layer| fs::read_to_string(layer.unwrap().path().join("fs/version")).ok())
        .collect()
}

fn runs(store: &Store, name: &str) -> Option<String> {
    let image = store.find_for_pod(name).unwrap()?;
    let trees = store.acquire(&image, "look").unwrap();
    store.release("look").unwrap();
    Some(fs::read_to_string(trees[0].join("version")).unwrap())
}

fn set(texts: &[&str]) -> BTreeSet<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[test]
fn clusters_share_content_and_keep_their_own_names() {
    let user = User::new();
    let (one, two) = (user.cluster("one"), user.cluster("two"));
    user.import(&one, "1");
    assert_eq!(runs(&two, "app:dev"), None);
    user.import(&two, "1");
    assert_eq!((user.unpacked(), versions(one.directory())), (set(&["1"]), set(&[])));

    user.import(&two, "2");
    user.import(&two, "3");
    two.remove_unless_used(&two.list().unwrap(), &set(&["app:dev"])).unwrap();
    assert_eq!([&one, &two].map(|store| runs(store, "app:dev").unwrap()), ["1", "3"]);
    assert_eq!(user.unpacked(), set(&["1", "3"]), "a build that no cluster has is gone");
    two.remove("app:dev").unwrap();
    assert_eq!(user.unpacked(), set(&["1"]));
}

#[test]
fn a_deleted_clusters_images_stay_until_they_are_pruned() {
    let user = User::new();
    user.import(&user.cluster("one"), "1");
    fs::remove_dir_all(user.path("one")).unwrap();
    user.shared().tidy().unwrap();
    assert_eq!(user.unpacked(), set(&["1"]));
    assert_eq!(user.shared().trim(Unwanted::All).unwrap().len(), 1);
    user.shared().tidy().unwrap();
    assert!(!user.path("shared").exists());
}

#[test]
fn a_later_build_replaces_that_of_a_deleted_cluster_and_not_that_of_a_moved_one() {
    let user = User::new();
    user.import(&user.cluster("deleted"), "1");
    fs::remove_dir_all(user.path("deleted")).unwrap();
    user.import(&user.cluster("before"), "2");
    fs::rename(user.path("before"), user.path("after")).unwrap();
    user.import(&user.cluster("other"), "3");
    assert_eq!(user.unpacked(), set(&["2", "3"]));
    assert_eq!(runs(&user.cluster("after"), "app:dev").unwrap(), "2");
}

#[test]
fn a_prune_spares_containers_moved_clusters_and_what_a_restore_has_set_aside() {
    let user = User::new();
    let [running, replaced, original] = ["a", "b", "c"].map(|name| user.cluster(name));
    for (store, text) in [(&running, "1"), (&replaced, "2"), (&original, "3")] {
        user.import(store, text);
    }
    running.acquire(&running.list().unwrap()[0], "container").unwrap();
    running.remove("app:dev").unwrap();
    fs::create_dir_all(user.path("b/replaced-1/runtime")).unwrap();
    fs::rename(replaced.directory(), user.path("b/replaced-1/runtime/images")).unwrap();
    fs::rename(user.path("c"), user.path("moved")).unwrap();
    user.prune();
    assert_eq!(user.unpacked(), set(&["1", "2", "3"]));
    assert_eq!(runs(&user.start("moved"), "app:dev").unwrap(), "3");
}

#[test]
fn a_copy_for_a_backup_needs_no_shared_store() {
    let user = User::new();
    let (store, copy) = (user.cluster("one"), user.path("copy"));
    user.import(&store, "1");
    fs::create_dir_all(copy.join("blobs/sha256")).unwrap();
    let write = |name: &str, mut blob| {
        std::io::copy(&mut blob, &mut fs::File::create_new(copy.join(name))?).map(drop)
    };
    let images = store.list().unwrap();
    assert_eq!(store.copy_bytes(&images), images[0].size_bytes);
    assert_eq!(store.visit_copy(&images, write).unwrap(), []);
    fs::remove_dir_all(user.path("shared")).unwrap();
    assert_eq!(runs(&Store::open(&copy).unwrap(), "app:dev").unwrap(), "1");

    fs::remove_dir_all(store.directory().join("linked")).unwrap();
    assert_eq!(runs(&store, "app:dev"), None, "its content is gone");
    assert_eq!(store.visit_copy(&images, |_, _| Ok(())).unwrap().len(), 1);
    user.import(&store, "1");
    assert_eq!(runs(&store, "app:dev").unwrap(), "1");
}

#[test]
fn clusters_link_to_one_blob_and_to_no_unpacked_file() {
    let user = User::new();
    let inodes = ["one", "two"].map(|name| {
        let store = user.cluster(name);
        user.import(&store, "1");
        let trees = store.acquire(&store.list().unwrap()[0], "container").unwrap();
        assert_eq!(trees[0].join("version").metadata().unwrap().nlink(), 1);
        blob_of_layer(&store.directory().join("linked"), "1").metadata().unwrap().ino()
    });
    assert_eq!(inodes[0], inodes[1]);
}

#[test]
fn a_copy_has_its_images_without_the_shared_store() {
    let user = User::new();
    user.import(&user.cluster("original"), "1");
    copy(&user.path("original"), &user.path("copy"));
    fs::remove_dir_all(user.path("original")).unwrap();
    user.prune();
    assert!(!user.path("shared").exists());
    let store = user.start("copy");
    assert_eq!(runs(&store, "app:dev").unwrap(), "1");
    store.remove("app:dev").unwrap();
    assert!(!blob_of_layer(&store.directory().join("linked"), "1").exists());
}

#[test]
fn a_started_copy_holds_the_shared_layers() {
    let user = User::new();
    user.import(&user.cluster("original"), "1");
    copy(&user.path("original"), &user.path("copy"));
    user.start("copy");
    fs::remove_dir_all(user.path("original")).unwrap();
    user.prune();
    assert_eq!(user.unpacked(), set(&["1"]));
}

#[test]
fn the_store_stays_for_a_cluster_without_images() {
    let user = User::new();
    user.cluster("empty");
    user.prune();
    assert!(user.shared().directory().exists());
}

#[test]
fn a_cluster_of_0_3_keeps_its_images_and_is_whole_after_its_start() {
    let user = User::new();
    user.cluster_of_0_3("old", "1");
    user.prune();
    assert_eq!(user.unpacked(), set(&["1"]));
    user.start("old");
    assert_eq!(fs::read_dir(user.shared().directory().join("clusters")).unwrap().count(), 0);
    user.prune();
    assert_eq!(user.unpacked(), set(&["1"]));
    fs::remove_dir_all(user.path("shared")).unwrap();
    assert_eq!(runs(&user.start("old"), "app:dev").unwrap(), "1");
}

#[test]
fn a_moved_cluster_of_0_3_keeps_only_what_that_release_has_imported() {
    let user = User::new();
    user.cluster_of_0_3("before", "1");
    fs::rename(user.path("before"), user.path("after")).unwrap();
    user.import(&user.cluster("deleted"), "2");
    fs::remove_dir_all(user.path("deleted")).unwrap();
    user.prune();
    assert_eq!(user.unpacked(), set(&["1"]));
    assert_eq!(user.shared().vanished_clusters().unwrap().len(), 1);
    assert_eq!(runs(&user.start("after"), "app:dev").unwrap(), "1");
}

#[test]
fn a_cluster_on_another_file_system_copies_its_images_and_stops_sharing() {
    let user = User::new();
    let disk = tempfile::tempdir_in("/dev/shm").unwrap();
    user.cluster_of_0_3("old", "1");
    copy(&user.path("old"), &disk.path().join("moved"));
    let moved = Store::open_sharing(&disk.path().join("moved/runtime/images"), None).unwrap();
    assert!(moved.shared().is_none());
    assert_eq!(runs(&moved, "app:dev").unwrap(), "1");
}

#[test]
fn the_private_store_of_isolated_nodes_moves_with_its_cluster() {
    let user = User::new();
    user.import(&Store::open_for_nodes(&user.path("before/runtime/images")).unwrap(), "1");
    fs::rename(user.path("before"), user.path("after")).unwrap();
    let moved = Store::open(user.path("after/runtime/images")).unwrap();
    assert_eq!(moved.shared().unwrap().trim(Unwanted::All).unwrap(), []);
    assert_eq!(runs(&moved, "app:dev").unwrap(), "1");
}

#[test]
fn a_merge_takes_the_backups_tags_and_loses_no_image() {
    let user = User::new();
    let store = user.cluster("one");
    user.import(&store, "saved");
    let backup = user.path("backup");
    fs::create_dir_all(backup.join("blobs/sha256")).unwrap();
    let write = |name: &str, mut blob| {
        std::io::copy(&mut blob, &mut fs::File::create_new(backup.join(name))?).map(drop)
    };
    store.visit_copy(&store.list_named(&set(&["app:dev", "a text"])).unwrap(), write).unwrap();
    store.remove("app:dev").unwrap();
    user.import(&store, "later");
    let later = store.find("app:dev").unwrap().unwrap();
    let other = user.0.file("other.tar", &layout(&[(&version("other"), named("other:1"))]));
    store.import(&other, |_| ()).unwrap();

    let merge = store.prepare_merge(&backup).unwrap();
    assert_eq!(merge.displaced, std::slice::from_ref(&later));
    fs::rename(backup.join("index.json"), store.directory().join("index.json")).unwrap();
    drop(merge);
    user.start("one");
    user.prune();
    assert!(!store.find(&later.id).unwrap().unwrap().is_replaced());
    let found = ["app:dev", "other:1", later.id.as_str()].map(|name| runs(&store, name).unwrap());
    assert_eq!(found, ["saved", "other", "later"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_image_is_downloaded_once_and_still_needs_its_login() {
    let (user, registry, made) = (User::new(), Registry::start(Access::Bearer).await, version("1"));
    registry.add("1", &made.manifest, &[&made]);
    let name = format!("{}/{REPOSITORY}:1", registry.address);
    let (reference, settings) = (Reference::parse(&name).unwrap(), Registries::default());
    let (one, two) = (user.cluster("one"), user.cluster("two"));
    let id = pull(&one, &settings, &reference, credentials("p")).await.unwrap().id;

    assert!(pull(&two, &settings, &reference, None).await.unwrap_err().depends_on_credentials());
    assert_eq!([runs(&two, &name), runs(&two, &id)], [None, None]);
    pull(&two, &settings, &reference, credentials("p")).await.unwrap();
    assert_eq!(runs(&two, &name).unwrap(), "1");
    assert_eq!(registry.requests(&made.blobs[0]), ["200"]);
}
