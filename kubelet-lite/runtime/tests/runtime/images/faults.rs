//! Images over the limits, full disks, and what power cuts leave.

use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use container_runtime::image::{HELLO_REFERENCE, Store};
use nix::mount::{MsFlags, mount};
use serde_json::json;
use tar::EntryType;

use super::support::{
    ARCHITECTURE, TestStore, digest, file, gzip, image, layout, named, raw, tar, two_layers,
};

fn archive_of(layers: &[Vec<u8>]) -> Vec<u8> {
    let stored: Vec<Vec<u8>> = layers.iter().map(|layer| gzip(layer)).collect();
    layout(&[(&image(ARCHITECTURE, layers, &stored), named("web:1"))])
}

/// A file behind an extended header.
fn behind(kind: EntryType, extension: &[u8]) -> Vec<u8> {
    let (mut tar, mut header) = (tar::Builder::new(vec![]), tar::Header::new_gnu());
    header.set_entry_type(kind);
    raw(&mut tar, header, "extension", extension);
    file(&mut tar, "file", b"");
    tar.into_inner().unwrap()
}

/// A sparse file that is one hole, whose map goes on for so many blocks.
fn sparse(size: u64, blocks: usize) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(EntryType::GNUSparse);
    header.set_path("sparse").unwrap();
    header.set_size(0);
    let gnu = header.as_gnu_mut().unwrap();
    gnu.set_real_size(size);
    gnu.sparse[0].set_offset(size);
    gnu.sparse[0].set_length(0);
    gnu.set_is_extended(blocks > 0);
    header.set_cksum();
    let mut block = [0u8; 512];
    block[504] = 1; // Another follows.
    [header.as_bytes().to_vec(), block.repeat(blocks)].concat()
}

/// Each path is short, but begins at a link to the end of the one before.
fn deep_through_links() -> Vec<u8> {
    let mut tar = tar::Builder::new(vec![]);
    for step in 0..3 {
        let path = format!("{step}{}", "/d".repeat(100));
        for kind in [EntryType::Directory, EntryType::Symlink] {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(kind);
            header.set_size(0);
            match kind {
                EntryType::Directory => tar.append_data(&mut header, &path, std::io::empty()),
                _ => tar.append_link(&mut header, (step + 1).to_string(), &path),
            }
            .unwrap();
        }
    }
    tar.into_inner().unwrap()
}

#[test]
fn an_image_over_a_limit_is_refused_and_changes_nothing() {
    tests::require_root();
    let test = TestStore::new();
    let (layers, _) = two_layers();
    let good = test.store.import(&test.file("good.tar", &archive_of(&layers)), |_| ()).unwrap();
    let content = test.content();
    let huge = vec![b'a'; 2 << 20];
    let headers = "the headers of an entry are over the limit of 1 MiB";
    let on_top = |layer: Vec<u8>| archive_of(&[tar(&[("other", Some(b"base"))]), layer]);
    let saved = |layers: usize, config: &[u8]| {
        let manifest = json!([{"Config": "c", "Layers": vec!["l"; layers]}]).to_string();
        tar(&[("manifest.json", Some(manifest.as_bytes())), ("c", Some(config))])
    };
    for (archive, limit) in [
        (on_top(behind(EntryType::XHeader, &huge)), headers),
        (on_top(behind(EntryType::GNULongName, &huge)), headers),
        (on_top(behind(EntryType::GNULongLink, &huge)), headers),
        (on_top(sparse(1, 4096)), headers),
        (behind(EntryType::XHeader, &huge), headers),
        (on_top(sparse(1 << 40, 0)), "512 GiB"),
        (on_top(behind(EntryType::GNULongName, &huge[..5000])), "4096 bytes for a path"),
        (on_top(behind(EntryType::GNULongName, &b"d/".repeat(129))), "128 nested directories"),
        (on_top(deep_through_links()), "128 nested directories"),
        (saved(501, b"{}"), "501 layers, over the limit of 500"),
        (saved(1, &huge.repeat(3)), "over the limit of 4 MiB"),
    ] {
        let refused = test.store.import(&test.file("bad.tar", &archive), |_| ());
        let error = refused.unwrap_err().to_string();
        assert!(error.contains(limit), "{error:?} should say {limit:?}");
        assert_eq!(test.store.list().unwrap(), good, "{limit}");
        assert_eq!(test.content(), content, "{limit}");
    }
}

#[test]
fn indexes_that_multiply_are_refused() {
    let test = TestStore::new();
    let mut made = image(ARCHITECTURE, &[], &[]);
    for _ in 0..3 {
        let entry = json!({
            "mediaType": "application/vnd.oci.image.index.v1+json",
            "digest": digest(&made.manifest),
            "size": made.manifest.len(),
        });
        let index = json!({"schemaVersion": 2, "manifests": vec![entry; 100]});
        made.manifest = index.to_string().into_bytes();
        made.blobs.push(made.manifest.clone());
    }
    let archive = test.file("many.tar", &layout(&[(&made, named("many:1"))]));
    let error = test.store.import(&archive, |_| ()).unwrap_err().to_string();
    assert!(error.contains("over the limit of 8192 documents"), "{error}");
}

#[test]
fn links_names_and_indexes_past_their_limits_are_refused() {
    let test = TestStore::new();
    let mut links = tar::Builder::new(vec![]);
    for number in 0..4097 {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(EntryType::Symlink);
        header.set_size(0);
        links.append_link(&mut header, number.to_string(), "target").unwrap();
    }
    let nested = |levels: usize, name: &str| {
        let (layers, stored) = two_layers();
        let mut made = image(ARCHITECTURE, &layers, &stored);
        for _ in 0..levels {
            let entry = json!({
                "mediaType": "application/vnd.oci.image.index.v1+json",
                "digest": digest(&made.manifest),
                "size": made.manifest.len(),
            });
            made.manifest =
                json!({"schemaVersion": 2, "manifests": [entry]}).to_string().into_bytes();
            made.blobs.push(made.manifest.clone());
        }
        layout(&[(&made, named(name))])
    };
    for (archive, limit) in [
        (links.into_inner().unwrap(), "over the limit of 4096 links"),
        (nested(0, &"n".repeat(1025)), "a name is over the limit of 1024 bytes"),
        (nested(5, "web:1"), "over the limit of 4 nested levels"),
    ] {
        let refused = test.store.import(&test.file("bad.tar", &archive), |_| ());
        let error = refused.unwrap_err().to_string();
        assert!(error.contains(limit), "{error:?} should say {limit:?}");
    }
    test.store.import(&test.file("good.tar", &nested(4, "web:1")), |_| ()).unwrap();
}

#[test]
fn layers_that_were_never_synced_are_checked_and_mended() {
    tests::require_root();
    let test = TestStore::new();
    let archive = test.file("web.tar", &archive_of(&two_layers().0));
    let imported = test.store.import(&archive, |_| ()).unwrap();
    let trees = test.store.acquire(&imported[0], "running").unwrap();
    let (motd, intact) = (trees[0].join("etc/motd"), trees[1].metadata().unwrap().ino());
    let damage = |content: &str| {
        fs::write(&motd, content).unwrap();
        for tree in &trees {
            fs::remove_file(tree.with_file_name("synced")).unwrap();
        }
    };
    damage("");
    test.store.import(&archive, |_| ()).unwrap();
    assert_eq!(fs::read(&motd).unwrap(), b"hello");
    damage("\0\0\0\0\0");
    assert_eq!(test.store.acquire(&imported[0], "new").unwrap(), trees);
    assert_eq!(fs::read(&motd).unwrap(), b"hello");
    assert_eq!(trees[1].metadata().unwrap().ino(), intact, "an intact layer stays");

    let replaced = trees[0].with_file_name("replaced");
    assert!(replaced.exists(), "a container may have it mounted");
    test.store.retain_users(|_| false).unwrap();
    test.store.find(HELLO_REFERENCE).unwrap(); // Any change of the store sweeps it.
    assert!(!replaced.exists());
}

#[test]
fn the_built_in_image_is_made_again_from_empty_files() {
    let test = TestStore::new();
    let root = test.directory.path().join("images");
    let hello = test.store.find(HELLO_REFERENCE).unwrap().unwrap();
    let blobs = fs::read_dir(root.join("blobs/sha256")).unwrap().map(|blob| blob.unwrap().path());
    for path in blobs.chain([root.join("index.json")]).collect::<Vec<_>>() {
        fs::write(&path, "").unwrap();
        assert_eq!(test.store.find(HELLO_REFERENCE).unwrap().as_ref(), Some(&hello));
        assert_ne!(path.metadata().unwrap().len(), 0, "{path:?}");
    }
}

/// Makes the mounts of this thread end with it.
fn isolate_mounts() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNS);
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(None::<&str>, "/", None::<&str>, private, None::<&str>).unwrap();
}

/// Unmounts the ext4 at `disk` without writing what it has in memory.
fn cut_power(disk: &Path) {
    const EXT4_IOC_SHUTDOWN: u32 = 0x8004_587D;
    const NO_LOG_FLUSH: u32 = 2;
    // Any sync commits the journal, as the store's do all the time: names last, and contents need not.
    fs::File::create(disk.join("other")).unwrap().sync_all().unwrap();
    let (directory, flags) = (fs::File::open(disk).unwrap(), NO_LOG_FLUSH);
    // SAFETY: the descriptor is open, and the request reads one u32.
    let result = unsafe {
        nix::libc::ioctl(directory.as_raw_fd(), EXT4_IOC_SHUTDOWN as _, &raw const flags)
    };
    nix::errno::Errno::result(result).unwrap();
    drop(directory);
    nix::mount::umount(disk).unwrap();
}

#[test]
fn an_imported_image_survives_a_power_cut() {
    tests::require_root();
    if !Path::new("/dev/loop-control").exists() {
        tests::cannot_run("loop devices");
    }
    let test = TestStore::new();
    let archive = test.file("web.tar", &archive_of(&two_layers().0));
    let (device, disk) =
        (test.directory.path().join("disk.img"), test.directory.path().join("disk"));
    fs::create_dir(&disk).unwrap();
    fs::File::create(&device).unwrap().set_len(64 << 20).unwrap();
    tests::run(Command::new("mkfs.ext4").arg("-qF").arg(&device), "").ok();
    let on_own_disk = || {
        isolate_mounts();
        let power_on = || {
            let mut command = Command::new("mount");
            tests::run(command.args(["-o", "loop"]).arg(&device).arg(&disk), "").ok();
            Store::open(disk.join("images")).unwrap()
        };
        let imported = power_on().import(&archive, |_| ()).unwrap();
        fs::write(disk.join("unsynced"), "lost").unwrap();
        cut_power(&disk);

        let store = power_on();
        let unsynced = fs::read(disk.join("unsynced")).unwrap_or_default();
        assert!(unsynced.is_empty(), "the cut has lost nothing");
        // Before a use of the image, which would mend its layers.
        let layers = fs::read_dir(disk.join("images/layers")).unwrap();
        let motds =
            layers.filter_map(|layer| fs::read(layer.unwrap().path().join("fs/etc/motd")).ok());
        assert_eq!(motds.collect::<Vec<_>>(), [b"hello".to_vec()]);
        assert_eq!(store.list().unwrap(), imported);
        store.config(&imported[0]).unwrap();
        let trees = store.acquire(&imported[0], "pod").unwrap();
        assert_eq!(fs::read(trees[0].join("etc/motd")).unwrap(), b"hello");
    };
    std::thread::scope(|scope| scope.spawn(on_own_disk).join().unwrap());
}

#[test]
fn a_full_disk_fails_one_import_and_leaves_nothing() {
    tests::require_root();
    let test = TestStore::new();
    let root = test.directory.path().join("images");
    let zeros = vec![0; 2 << 20];
    let large = archive_of(&[tar(&[("zeros", Some(zeros.as_slice()))])]);
    let on_small_disk = || {
        isolate_mounts();
        mount(Some("small"), &root, Some("tmpfs"), MsFlags::empty(), Some("size=1m")).unwrap();
        let store = Store::open(&root).unwrap();
        let error = store.import(&test.file("large.tar", &large), |_| ()).unwrap_err();
        assert!(error.to_string().contains("No space left on device"), "{error}");
        assert_eq!((test.names().len(), test.content()), (0, 0));
        let small = archive_of(&[tar(&[("a", Some(b"a"))])]);
        store.import(&test.file("small.tar", &small), |_| ()).unwrap();
    };
    std::thread::scope(|scope| scope.spawn(on_small_disk).join().unwrap());
}

#[test]
fn replicas_that_start_at_once_take_the_room_of_one_layer() {
    tests::require_root();
    let test = TestStore::new();
    let root = test.directory.path().join("images");
    let zeros = vec![0; 4 << 20];
    let archive = test.file("web.tar", &archive_of(&[tar(&[("zeros", Some(zeros.as_slice()))])]));
    let on_small_disk = || {
        isolate_mounts();
        mount(Some("small"), &root, Some("tmpfs"), MsFlags::empty(), Some("size=6m")).unwrap();
        let store = Store::open(&root).unwrap();
        let image = store.import(&archive, |_| ()).unwrap().remove(0);
        fs::remove_dir_all(root.join("layers")).unwrap();
        let start = std::sync::Barrier::new(4);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    start.wait();
                    store.unpack(&image).unwrap();
                });
            }
        });
    };
    std::thread::scope(|scope| scope.spawn(on_small_disk).join().unwrap());
}
