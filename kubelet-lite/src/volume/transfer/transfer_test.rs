//! Volumes through their streams.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use tar::{EntryType, Header};

use super::{Archive, Content, Directory, Owner, Unpacker};
use crate::runtime::host::kernel::{self, Mounting};
use crate::runtime::host::user_namespace::Ids;

fn volume(parent: &Path, name: &str) -> Directory {
    Directory::new(parent, name).expect("a volume's name")
}

fn names(path: &Path) -> Vec<std::ffi::OsString> {
    base::file::list(path).expect("readable")
}

fn saved(parent: &Path, name: &str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    volume(parent, name).save(&mut bytes).map(|()| bytes)
}

#[test]
fn only_the_provisioners_names_are_volumes() {
    for (name, is_volume) in [
        ("pvc-1", true),
        ("pvc-1_default_data.0", true),
        (".bin", false),
        ("..", false),
        ("pvc-1/../../pki", false),
    ] {
        assert_eq!(Directory::new(Path::new("/v"), name).is_some(), is_volume, "{name}");
    }
}

#[test]
fn links_in_volumes_stay_links() -> io::Result<()> {
    let (parent, long) = (tempfile::tempdir()?, "n".repeat(200));
    let [from, to] = ["pvc-from", "pvc-to"].map(|name| parent.path().join(name));
    fs::create_dir(&from)?;
    fs::write(from.join(&long), "content")?;
    fs::set_permissions(from.join(&long), PermissionsExt::from_mode(0o640))?;
    fs::hard_link(from.join(&long), from.join("second"))?;
    symlink(parent.path(), from.join("out"))?;
    nix::unistd::mkfifo(&from.join("pipe"), nix::sys::stat::Mode::S_IRWXU)?;
    fs::File::open(&from)?.set_modified(std::time::UNIX_EPOCH)?;
    volume(parent.path(), "pvc-to").restore(&mut &saved(parent.path(), "pvc-from")?[..])?;
    assert_eq!(to.metadata()?.mtime(), 0);
    assert_eq!(names(&to), [&long, "out", "second"]);
    assert_eq!(fs::read_link(to.join("out"))?, parent.path());
    let second = fs::metadata(to.join("second"))?;
    assert_eq!((second.nlink(), second.len(), second.mode() & 0o777), (2, 7, 0o640));

    symlink(&from, parent.path().join("pvc-link"))?;
    assert_eq!(saved(parent.path(), "pvc-link").unwrap_err().kind(), ErrorKind::NotADirectory);
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn owners_are_kept_as_far_as_their_ids_exist() -> io::Result<()> {
    tests::require_root();
    // The type, the owner, group and mode in the stream, and those on the disk.
    let table = [
        (EntryType::Regular, (999, 998, 0o6755), (999, 998, 0o6755)),
        (EntryType::Regular, (70_000, 998, 0o4755), (0, 998, 0o755)),
        (EntryType::Regular, (999, 70_000, 0o640), (999, 0, 0o640)),
        (EntryType::Continuous, (999, 998, 0o4755), (999, 998, 0o4755)),
        (EntryType::Directory, (999, 998, 0o2770), (999, 998, 0o2770)),
        (EntryType::Symlink, (999, 998, 0o777), (999, 998, 0o777)),
    ];
    let ids = Ids::parse("0 1000 1\n1 100000 65536\n");
    let mut unpacker = Unpacker::with_ids(ids.clone(), ids);
    for (kind, (user, group, mode), wanted) in table {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_uid(user);
        header.set_gid(group);
        header.set_mode(mode);
        header.set_size(0);
        header.set_mtime(1);
        header.set_link_name("nowhere")?;
        let mut stream = tar::Builder::new(Vec::new());
        stream.append_data(&mut header, "entry", io::empty())?;
        let bytes = stream.into_inner()?;

        let root = tempfile::tempdir()?;
        for entry in tar::Archive::new(&bytes[..]).entries()? {
            unpacker.unpack(entry?, root.path())?;
        }
        let found = root.path().join("entry").symlink_metadata()?;
        assert_eq!((found.uid(), found.gid(), found.mode() & 0o7777), wanted, "{kind:?}");
    }
    assert_eq!(unpacker.lost_owners(), 2);
    Ok(())
}

#[test]
fn a_restore_is_whole_and_replaces_no_files() -> io::Result<()> {
    let parent = tempfile::tempdir()?;
    let (parent, target) = (parent.path(), volume(parent.path(), "pvc-b"));
    fs::set_permissions(parent, fs::Permissions::from_mode(0o700))?;
    fs::create_dir(parent.join("pvc-a"))?;
    fs::write(parent.join("pvc-a/file"), "saved")?;
    let stream = saved(parent, "pvc-a")?;
    // Two headers and the file's block.
    assert_eq!(target.restore(&mut &stream[..1536]).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    assert_eq!(names(parent), ["pvc-a"]);
    fs::create_dir(parent.join("pvc-b"))?;
    assert_eq!(target.content()?, Content::Empty);
    target.restore(&mut &stream[..])?;
    fs::write(parent.join("pvc-b/file"), "newer")?;
    assert_eq!(target.restore(&mut &stream[..]).unwrap_err().kind(), ErrorKind::DirectoryNotEmpty);
    assert_eq!(fs::read_to_string(parent.join("pvc-b/file"))?, "newer");
    Ok(())
}

#[test]
fn a_broken_restore_beside_open_volumes_can_be_repeated() -> io::Result<()> {
    let parent = tempfile::tempdir_in("/tmp")?;
    let parent = parent.path();
    fs::set_permissions(parent, fs::Permissions::from_mode(0o755))?;
    fs::create_dir(parent.join("pvc-a"))?;
    fs::write(parent.join("pvc-a/file"), "saved")?;
    let stream = saved(parent, "pvc-a")?;
    let target = volume(parent, "pvc-b");
    assert_eq!(target.restore(&mut &stream[..1536]).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    assert_eq!(target.content()?, Content::Missing);
    target.restore(&mut &stream[..])?;
    assert!(parent.join("pvc-b").is_symlink());
    assert_eq!(fs::read_to_string(parent.join("pvc-b/file"))?, "saved");
    Ok(())
}

#[test]
fn no_entry_leads_out_of_its_volume() -> io::Result<()> {
    let parent = tempfile::tempdir()?;
    let outside = parent.path().to_str().expect("UTF-8");
    for entries in [
        &[("other/file", EntryType::Regular, "")][..],
        &[("volume", EntryType::Symlink, outside)],
        &[("volume/out", EntryType::Symlink, outside), ("volume/out/file", EntryType::Regular, "")],
        &[("volume/file", EntryType::Link, "volume/../../file")],
        &[("volume/disk", EntryType::Block, "")],
    ] {
        let mut stream = tar::Builder::new(Vec::new());
        for (name, kind, link) in entries.iter().chain(&[("end", EntryType::Regular, "")]) {
            let mut header = Header::new_gnu();
            header.set_metadata(&parent.path().metadata()?);
            header.set_entry_type(*kind);
            header.set_link_name_literal(link)?;
            stream.append_data(&mut header, name, io::empty())?;
        }
        let restored = volume(parent.path(), "pvc-a").restore(&mut &stream.into_inner()?[..]);
        assert!(restored.is_err() && names(parent.path()).is_empty(), "{entries:?}");
    }
    Ok(())
}

#[test]
fn a_path_past_the_limit_of_levels_fails_a_backup() -> io::Result<()> {
    let from = tempfile::tempdir()?;
    let back_up = |levels: usize| {
        fs::create_dir_all(from.path().join("d/".repeat(levels - 1)))?;
        Archive::new(&mut io::sink()).add(from.path(), Path::new("v"), Owner::Pods)
    };
    back_up(255)?;
    let error = back_up(256).unwrap_err().to_string();
    assert!(error.contains("over the limit of 255 levels"), "{error}");
    Ok(())
}

#[test]
fn a_sparse_file_stays_sparse() -> io::Result<()> {
    const SIZE: u64 = (16 << 20) + 5;
    let parent = tempfile::tempdir()?;
    let [from, to] = ["pvc-from", "pvc-to"].map(|name| parent.path().join(name).join("vm/image"));
    fs::create_dir_all(base::file::parent(&from))?;
    let image = fs::File::create(&from)?;
    image.set_len(SIZE)?;
    for offset in [0, 4095, (256 << 10) - 2, 9 << 20] {
        image.write_all_at(b"data", offset)?;
    }
    image.set_permissions(PermissionsExt::from_mode(0o440))?;
    image.set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(7))?;
    let stream = saved(parent.path(), "pvc-from")?;
    assert!(volume(parent.path(), "pvc-to").restore(&mut &stream[..1 << 20]).is_err());
    volume(parent.path(), "pvc-to").restore(&mut &stream[..])?;
    assert!(fs::read(&from)? == fs::read(&to)?);
    let restored = to.metadata()?;
    assert_eq!((restored.mode() & 0o777, restored.mtime()), (0o440, 7));
    assert!(restored.blocks() * 512 < SIZE / 16, "{} blocks", restored.blocks());
    Ok(())
}

#[test]
fn no_large_file_is_written_through_a_link() -> io::Result<()> {
    let parent = tempfile::tempdir()?;
    let outside = tempfile::tempdir()?;
    let mut stream = tar::Builder::new(Vec::new());
    let mut header = Header::new_gnu();
    header.set_metadata(&parent.path().metadata()?);
    header.set_entry_type(EntryType::Symlink);
    stream.append_link(&mut header.clone(), "volume/out", outside.path())?;
    header.set_entry_type(EntryType::Regular);
    header.set_size(1 << 20);
    stream.append_data(&mut header, "volume/out/file", &vec![1_u8; 1 << 20][..])?;
    assert!(volume(parent.path(), "pvc-a").restore(&mut &stream.into_inner()?[..]).is_err());
    assert!(names(outside.path()).is_empty());
    Ok(())
}

#[test]
fn extended_attributes_come_back_whatever_their_bytes() -> io::Result<()> {
    let parent = tempfile::tempdir_in("/var/tmp")?;
    let [from, to] = ["pvc-from", "pvc-to"].map(|name| parent.path().join(name));
    let long = "n".repeat(200);
    fs::create_dir(&from)?;
    fs::write(from.join(&long), "content")?;
    let attributes = [("", "user.a", &b""[..]), (long.as_str(), "user.b =%\n", b"\n\0\xff")];
    for (file, name, value) in attributes {
        xattr::set(from.join(file), name, value)?;
    }
    volume(parent.path(), "pvc-to").restore(&mut &saved(parent.path(), "pvc-from")?[..])?;
    for (file, name, value) in attributes {
        assert_eq!(xattr::get(to.join(file), name)?.as_deref(), Some(value), "{name}");
    }
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn a_directory_of_the_host_is_made_or_filled_as_a_mount_point() -> io::Result<()> {
    tests::require_root();
    let parent = tempfile::tempdir()?;
    fs::create_dir(parent.path().join("pvc-a"))?;
    fs::write(parent.path().join("pvc-a/file"), "saved")?;
    let stream = saved(parent.path(), "pvc-a")?;
    let missing = parent.path().join("srv/data");
    Directory::on_host(&missing).restore(&mut &stream[..])?;
    assert_eq!(names(base::file::parent(&missing)), ["data"]);
    assert_eq!(names(&missing), ["file"]);

    let disk = parent.path().join("disk");
    fs::create_dir(&disk)?;
    kernel::mount(&disk, Mounting::Tmpfs { options: "size=1m" })?;
    fs::create_dir(disk.join("lost+found"))?;
    let outcomes = [(); 2].map(|()| {
        Directory::on_host(&disk).restore(&mut &stream[..]).map_err(|error| error.kind())
    });
    let found = names(&disk);
    kernel::detach(&disk)?;
    assert_eq!(outcomes, [Ok(()), Err(ErrorKind::DirectoryNotEmpty)]);
    assert_eq!(found, ["file", "lost+found"]);
    Ok(())
}
