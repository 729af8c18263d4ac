//! One store for the runtimes of several isolated nodes.

use std::collections::BTreeSet;
use std::fs::{self, File};

use container_runtime::image::{Error, HELLO_REFERENCE, Store};

use super::pulls::version;
use super::support::{TestStore, layout, named};

fn node(test: &TestStore, name: &str) -> Store {
    Store::open(test.directory.path().join("images")).unwrap().for_node(Some(name))
}

#[test]
fn a_node_neither_releases_nor_removes_what_another_runs() {
    let test = TestStore::new();
    let archive = test.file("app.tar", &layout(&[(&version("1"), named("app:dev"))]));
    let images = test.store.import(&archive, |_| ()).unwrap();
    let (one, other) = (node(&test, "one"), node(&test, "other"));
    one.acquire(&images[0], "container").unwrap();
    for store in [&other, &test.store] {
        store.retain_users(|_| false).unwrap();
        store.release("container").unwrap();
    }
    assert!(other.is_held_by_another_node(&images[0]).unwrap());
    assert!(!one.is_held_by_another_node(&images[0]).unwrap());
    assert!(matches!(other.remove("app:dev"), Err(Error::InUse { .. })));
    let prune = || test.store.remove_unless_used(&images, &BTreeSet::new()).unwrap().len();
    test.store.release_node("other").unwrap();
    assert_eq!(prune(), 0);
    test.store.release_node("one").unwrap();
    assert_eq!((prune(), test.content()), (1, 0));
}

#[test]
fn a_staging_directory_lives_by_its_lock_whatever_its_pid() {
    let test = TestStore::new();
    let root = test.directory.path().join("images");
    let earlier_release = format!("{}.7", std::process::id());
    let cases = [("99999999.r1", true), ("1.r2", false), (&earlier_release, true)];
    let paths = |name: &str| {
        let layer = root.join("layers").join(name);
        [root.join("tmp").join(name), layer.join("users").join(format!("{name}@+tmp"))]
    };
    for (name, _) in cases {
        let [staging, mark] = paths(name);
        fs::create_dir_all(staging).unwrap();
        fs::create_dir_all(mark.parent().unwrap()).unwrap();
        File::create(mark).unwrap();
    }
    let locked = File::open(&paths(cases[0].0)[0]).unwrap();
    locked.lock().unwrap();
    test.store.find(HELLO_REFERENCE).unwrap(); // Any change of the store sweeps it.
    for (name, stays) in cases {
        assert_eq!(paths(name).map(|path| path.exists()), [stays; 2], "{name}");
    }
}

#[test]
fn nodes_register_and_unpack_an_image_at_once() {
    let test = TestStore::new();
    std::thread::scope(|scope| {
        for number in 0..6 {
            let store = node(&test, &format!("node{number}"));
            scope.spawn(move || {
                let image = store.find_for_pod(HELLO_REFERENCE).unwrap().expect("it is built in");
                assert!(store.acquire(&image, "container").unwrap()[0].join("hello").exists());
            });
        }
    });
    assert_eq!(test.names(), [HELLO_REFERENCE]);
}
