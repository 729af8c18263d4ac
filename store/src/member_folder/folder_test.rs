//! Tests of the folder `member` under operators' scripts, and of the layout of 0.2.0.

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
    let former = exchange_with(config, next).await;
    folder.link();
    Ok(former)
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
        // A crash while the links were made.
        ("rm data/snap", Ok(Some("second"))),
        ("rm -rf data/member", Ok(None)),
        ("rm -rf data/member/*", Ok(None)),
        ("mv data/member data/member.bak", Ok(None)),
        ("mv data/member data/old", Ok(None)),
        ("rm -rf data/member; cp -r saved data/member", Ok(Some("first"))),
        ("mv data/member kept; rm -rf data; mkdir data; mv kept data/member", Ok(Some("second"))),
        ("rm -rf data/member; cp -rf restored/member data/", Ok(Some("backup"))),
        ("cp -rf restored/member data/", Err("copied over a used one")),
        ("rm -rf data/member/wal data/member/snap", Err("remove all of")),
        ("rm -rf data/member; touch data/notes", Err("notes does not belong")),
        ("cp -rL data copy; rm -rf data; mv copy data", Err("two copies of one member")),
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
    }
}

/// Release 0.2.0 opens the data directory itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_former_layout_moves_in_and_stays_usable() {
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
        assert!(data.join("member/coracle/wal").is_dir() && data.join("wal").is_symlink());
        assert_eq!(
            exchange_in(data.to_owned(), "rolled back").await.as_deref(),
            Some("moved"),
            "{script}"
        );
        // As its scrub and its salvage do.
        sh(data, "cp --remove-destination member/coracle/member.json .; rm sled; mkdir sled");
        assert_eq!(
            exchange(data, "again").await.expect("it starts").as_deref(),
            Some("rolled back"),
            "{script}"
        );
        assert!(data.join("member.json").is_symlink());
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
    sh(&data, "rm -rf member");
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
