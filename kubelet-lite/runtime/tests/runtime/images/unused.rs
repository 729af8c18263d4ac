//! Removal of builds that have lost their tag.

use std::collections::BTreeSet;
use std::fs;

use container_runtime::image::ImageRecord;
use runtime_contract::host::disk::usage;
use serde_json::Value;

use super::pulls::version;
use super::support::{TestStore, layout, named};

fn import(test: &TestStore, text: &str) -> ImageRecord {
    let archive = test.file("app.tar", &layout(&[(&version(text), named("app:dev"))]));
    test.store.import(&archive, |_| ()).unwrap().remove(0)
}

fn replaced(test: &TestStore) -> Vec<ImageRecord> {
    test.store.list().unwrap().into_iter().filter(ImageRecord::is_replaced).collect()
}

fn collect(test: &TestStore, used: &[&str]) -> Vec<String> {
    let used = used.iter().map(|name| (*name).to_owned()).collect();
    let removed = test.store.remove_unless_used(&replaced(test), &used).unwrap();
    removed.into_iter().map(|image| image.id).collect()
}

#[test]
fn the_store_is_flat_over_200_rebuilds() {
    let test = TestStore::new();
    import(&test, "first");
    let bytes = || usage(&test.directory.path().join("images"));
    let (one_image, first_bytes) = (test.content(), bytes());
    for build in 0..200 {
        import(&test, &build.to_string());
        collect(&test, &[]);
        assert_eq!(test.content(), one_image, "build {build}");
        assert!(bytes() <= first_bytes + (16 << 10), "build {build}: {} bytes", bytes());
    }
}

#[test]
fn a_build_stays_while_it_is_held_or_named_and_once_a_pod_had_its_digest() {
    let test = TestStore::new();
    let [held, listed, pinned, late] =
        ["held", "listed", "pinned", "late"].map(|text| import(&test, text));
    test.store.find_for_pod("app:dev").unwrap().expect("a tag pins nothing");
    import(&test, "newest");
    test.store.acquire(&held, "container").unwrap();
    test.store.find_for_pod(&pinned.digests[0]).unwrap().expect("it is there");
    assert_eq!(collect(&test, &[&listed.digests[0], "Not A Name"]), [late.id]);

    test.store.release("container").unwrap();
    let candidates = replaced(&test);
    test.store.find_for_pod(&listed.id).unwrap().expect("it is there");
    let removed = test.store.remove_unless_used(&candidates, &BTreeSet::new()).unwrap();
    assert_eq!(removed.iter().map(|image| &image.id).collect::<Vec<_>>(), [&held.id]);
    assert_eq!(test.store.list().unwrap().len(), 3);
}

#[test]
fn an_image_of_an_earlier_release_runs_and_outlasts_its_tag() {
    let test = TestStore::new();
    let old = import(&test, "old");
    let path = test.directory.path().join("images/index.json");
    let mut index: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let known = ["id", "references", "digests", "size_bytes", "manifest", "layers"];
    index["images"][0].as_object_mut().unwrap().retain(|key, _| known.contains(&key.as_str()));
    fs::write(&path, index.to_string()).unwrap();
    import(&test, "new");
    assert!(collect(&test, &[]).is_empty());
    let found = test.store.find_for_pod(&old.digests[0]).unwrap().expect("it is there");
    let layers = test.store.acquire(&found, "container").unwrap();
    assert_eq!(fs::read_to_string(layers[0].join("version")).unwrap(), "old");
}
