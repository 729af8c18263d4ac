//! Tests of the folder `member` under operators' scripts, and of the layouts of earlier releases.

use std::process::Command;

use super::*;
use crate::Embedded;
use crate::peer::cluster_test::get;
use crate::snapshot::SnapshotFormat;
use crate::snapshot::snapshot_test::{put, save_as};

/// Runs a shell script in `dir`.
fn sh(dir: &Path, script: &str) {
    assert!(
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(dir)
            .status()
            .expect("it runs")
            .success(),
        "{script}"
    );
}

/// Starts the member in the store's directory `dir`, and returns the value of a key before it becomes `next`.
async fn exchange_in(dir: PathBuf, next: &str) -> Option<String> {
    exchange_with(Config { data_dir: Some(dir), ..Config::default() }, next).await
}

async fn exchange_with(config: Config, next: &str) -> Option<String> {
    let store = Embedded::open(config).await.expect("it opens");
    let former = get(&store, "key").await;
    put(&store, "key", next).await;
    store.shutdown().await;
    former
}

/// The same, as `coracle store` starts it.
async fn exchange(data_dir: &Path, next: &str) -> Result<Option<String>, FolderError> {
    exchange_with_wal(data_dir, None, next).await
}

async fn exchange_with_wal(
    data_dir: &Path,
    wal_dir: Option<PathBuf>,
    next: &str,
) -> Result<Option<String>, FolderError> {
    std::fs::create_dir_all(data_dir).expect("it is created");
    let folder = MemberFolder::new(data_dir);
    let mut config = Config { wal_dir, ..Config::default() };
    folder.prepare(&mut config).await?;
    Ok(exchange_with(config, next).await)
}

/// Makes the links that 0.3.0 has in the directory `data`.
const LINK: &str = "for name in snap LOCK member.json wal wal.synced sled; do ln -s member/coracle/$name data; done";

fn names_in(dir: &Path) -> Vec<String> {
    let paths = paths_in(dir).expect("it is readable");
    let mut names: Vec<String> =
        paths.iter().filter_map(|path| path.file_name()?.to_str()).map(str::to_owned).collect();
    names.sort();
    names
}

/// Restores a store whose key is "backup" into `root/restored`.
async fn restored(root: &Path) {
    let store = Embedded::open(Config::default()).await.expect("it opens");
    put(&store, "key", "backup").await;
    save_as(&store, &root.join("backup"), SnapshotFormat::Coracle).await;
    store.shutdown().await;
    let folder = MemberFolder::new(&root.join("restored"));
    folder
        .restore(&root.join("backup"), RestoreOptions::default(), &|_| {})
        .expect("it is restored");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_do_what_they_do_with_etcd_or_fail_aloud() {
    for (script, expected) in [
        ("true", Ok(Some("second"))),
        ("rm -rf data/member", Ok(None)),
        ("rm -rf data/member/*", Ok(None)),
        ("mv data/member data/member.bak", Ok(None)),
        ("mv data/member data/old", Ok(None)),
        ("rm -rf data/member; cp -r saved data/member", Ok(Some("first"))),
        ("mv data/member kept; rm -rf data; mkdir data; mv kept data/member", Ok(Some("second"))),
        ("rm -rf data/member; cp -rf restored/member data/", Ok(Some("backup"))),
        ("cp -rf restored/member data/", Err("copied over a used one")),
        ("rm -rf data/member/wal data/member/snap", Err("remove all of")),
        ("cp -r data/member/coracle/member.json data", Err("two copies of one member")),
        // A takeover that was cut short after its first rename, and one that was given up before it.
        ("mv data/member data/member.importing; mkdir data/member.etcd", Ok(Some("second"))),
        ("cp -a saved data/member.importing", Ok(Some("second"))),
    ] {
        let root = crate::scratch::in_memory();
        let data = root.path().join("data");
        restored(root.path()).await;
        exchange(&data, "first").await.expect("it starts");
        sh(root.path(), "cp -a data/member saved");
        exchange(&data, "second").await.expect("it starts");
        sh(root.path(), script);
        match (exchange(&data, "third").await, expected) {
            (Ok(found), Ok(expected)) => assert_eq!(found.as_deref(), expected, "{script}"),
            (Err(error), Err(words)) => {
                assert!(error.to_string().contains(words), "{script}: {error}")
            }
            (outcome, _) => panic!("{script}: {outcome:?}"),
        }
        assert!(!data.join(takeover::IMPORTING).exists(), "{script}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_files_are_left_alone() {
    let data = crate::scratch::in_memory();
    let data = data.path();
    sh(data, "mkdir -p snap/lxd sled; touch .bashrc LOCK");
    assert_eq!(exchange(data, "first").await.expect("it starts"), None);
    assert_eq!(exchange(data, "second").await.expect("it starts").as_deref(), Some("first"));
    assert_eq!(names_in(data), [".bashrc", "LOCK", "member", "sled", "snap"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_links_of_0_3_are_removed() {
    for script in [
        "true",
        // A crash while they were made, or removed.
        "rm snap LOCK",
        // As the scrub and the salvage of 0.2.0 leave them.
        "cp --remove-destination member/coracle/member.json .; rm sled; mkdir sled",
    ] {
        let root = crate::scratch::in_memory();
        let data = root.path().join("data");
        exchange(&data, "first").await.expect("it starts");
        sh(root.path(), LINK);
        sh(&data, script);
        let found = exchange(&data, "second").await.expect("it starts");
        assert_eq!(found.as_deref(), Some("first"), "{script}");
        assert_eq!(names_in(&data), ["member"], "{script}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_the_links_of_0_3_is_refused() {
    for script in [
        "cp -a wal wal.synced snap sled member.json ../copy",
        "cp member.json ../copy; cp -r wal ../copy",
        "cp -a . ../copy; rm -r ../copy/member/*",
    ] {
        let root = crate::scratch::in_memory();
        let data = root.path().join("data");
        let copy = root.path().join("copy");
        exchange(&data, "first").await.expect("it starts");
        sh(root.path(), &format!("{LINK}; mkdir copy; cd data; {script}"));
        let before = names_in(&copy);
        let refused = exchange(&copy, "second").await;
        assert!(matches!(refused, Err(FolderError::OnlyLinks { .. })), "{script}: {refused:?}");
        assert_eq!(names_in(&copy), before, "{script}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_former_layout_moves_in() {
    for script in [
        "true",
        // Crashes in the middle of the move.
        "mkdir -p member.moving/coracle; mv member.json wal member.moving/coracle",
        "mkdir -p member.moving/coracle; mv member.json wal* snap sled LOCK member.moving/coracle; rm member",
        // The first release has no such file.
        "rm member",
    ] {
        let data = crate::scratch::in_memory();
        let data = data.path();
        exchange_in(data.to_owned(), "former").await;
        sh(data, script);
        assert_eq!(
            exchange(data, "moved").await.expect("it starts").as_deref(),
            Some("former"),
            "{script}"
        );
        assert_eq!(names_in(data), ["member"], "{script}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_member_replaces_a_store_of_the_former_layout() {
    let root = crate::scratch::in_memory();
    let data = root.path().join("data");
    restored(root.path()).await;
    exchange_in(data.clone(), "former").await;
    sh(root.path(), "rm -rf data/member; cp -rf restored/member data/");
    // As the store of a cluster, which has no such folder.
    let refused =
        Embedded::open(Config { data_dir: Some(data.clone()), ..Config::default() }).await;
    assert!(matches!(refused, Err(OpenError::MemberFolder { .. })), "{refused:?}");
    assert_eq!(exchange(&data, "next").await.expect("it starts").as_deref(), Some("backup"));
    assert_eq!(exchange_in(data.join("member.replaced"), "next").await.as_deref(), Some("former"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_needs_a_directory_without_a_member_and_leaves_nothing_if_it_fails() {
    let root = crate::scratch::in_memory();
    let data = root.path().join("data");
    let restore = |file| {
        MemberFolder::new(&data).restore(
            &root.path().join(file),
            RestoreOptions::default(),
            &|_| {},
        )
    };
    restored(root.path()).await;
    assert!(matches!(restore("missing"), Err(RestoreError::Snapshot(_))));
    assert!(!data.exists());
    exchange(&data, "first").await.expect("it starts");
    assert!(matches!(restore("backup"), Err(RestoreError::NotEmpty { .. })));
    sh(root.path(), &format!("{LINK}; rm -rf data/member"));
    restore("backup").expect("only links are left");
    assert_eq!(exchange(&data, "next").await.expect("it starts").as_deref(), Some("backup"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_that_was_killed_before_its_temporary_file_lost_its_name_can_be_repeated() {
    let root = crate::scratch::in_memory();
    let data = root.path().join("data");
    let folder = MemberFolder::new(&data);
    restored(root.path()).await;
    super::create(&folder.member()).expect("it is created");
    sh(&folder.store(), "touch .values-0123456789abcdef");
    folder
        .restore(&root.path().join("backup"), RestoreOptions::default(), &|_| {})
        .expect("the file is not in the way");
    assert_eq!(exchange(&data, "next").await.expect("it starts").as_deref(), Some("backup"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_may_lie_anywhere_in_either_layout() {
    for (wal, is_former) in [
        ("log", false),
        ("log", true),
        ("data/wal", false),
        ("data/wal", true),
        ("data/member/wal", false),
    ] {
        let root = crate::scratch::in_memory();
        let data = root.path().join("data");
        let wal_dir = Some(root.path().join(wal));
        if is_former {
            let config = Config {
                data_dir: Some(data.clone()),
                wal_dir: wal_dir.clone(),
                ..Config::default()
            };
            exchange_with(config, "1").await;
        } else {
            exchange_with_wal(&data, wal_dir.clone(), "1").await.expect("it starts");
        }
        for (expected, next) in [("1", "2"), ("2", "3")] {
            let found = exchange_with_wal(&data, wal_dir.clone(), next).await.expect("it starts");
            assert_eq!(found.as_deref(), Some(expected), "{wal}");
        }
    }
}
