//! Unpacking of layers.

use std::fs;

use container_runtime::image::unpack_layer;

use super::support::{
    ARCHITECTURE, TestStore, digest, file, gzip, image, layout, link, named, raw, tar,
};

#[test]
fn layers_apply_deletions() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("root");
    fs::create_dir(&target).unwrap();
    let apply = |bytes: &[u8]| {
        let file = directory.path().join("layer");
        fs::write(&file, bytes).unwrap();
        unpack_layer(fs::File::open(&file).unwrap(), &target).unwrap()
    };
    let base = tar(&[
        ("a/", None),
        ("a/gone", Some(b"1")),
        ("a/kept", Some(b"2")),
        ("opaque/", None),
        ("opaque/below", Some(b"3")),
        ("file-to-directory", Some(b"4")),
        ("directory-to-file/", None),
        ("directory-to-file/x", Some(b"5")),
    ]);
    assert_eq!(apply(&base), digest(&base));
    let top = tar(&[
        ("a/.wh.gone", Some(b"")),
        ("a/.wh.never-there", Some(b"")),
        ("opaque/own", Some(b"6")),
        ("opaque/.wh..wh..opq", Some(b"")),
        ("file-to-directory/", None),
        ("file-to-directory/y", Some(b"7")),
        ("directory-to-file", Some(b"8")),
    ]);
    assert_eq!(apply(&gzip(&top)), digest(&top), "the diffID is that of the plain tar");
    let names = |path: &str| -> Vec<String> {
        let entries = fs::read_dir(target.join(path)).unwrap().flatten();
        let mut names: Vec<String> =
            entries.map(|entry| entry.file_name().into_string().unwrap()).collect();
        names.sort();
        names
    };
    assert_eq!(names("a"), ["kept"]);
    assert_eq!(names("opaque"), ["own"]);
    assert_eq!(names("file-to-directory"), ["y"]);
    assert_eq!(fs::read(target.join("directory-to-file")).unwrap(), b"8");
    use std::os::unix::fs::MetadataExt;
    let kept = fs::metadata(target.join("a/kept")).unwrap();
    assert_eq!((kept.mode() & 0o7777, kept.mtime()), (0o640, 1_000_000_000));
    assert_eq!(fs::metadata(target.join("file-to-directory")).unwrap().mtime(), 1_000_000_000);
}

#[test]
fn no_layer_leads_out_of_its_root() {
    let directory = tempfile::tempdir().unwrap();
    let outside = directory.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("victim"), "whole").unwrap();
    let outside = outside.to_str().unwrap();
    let attempt = |name: &str, entries: &dyn Fn(&mut tar::Builder<Vec<u8>>)| {
        let mut layer = tar::Builder::new(vec![]);
        entries(&mut layer);
        let (target, blob) = (directory.path().join(name), directory.path().join("layer"));
        fs::create_dir(&target).unwrap();
        fs::write(&blob, layer.into_inner().unwrap()).unwrap();
        let unpacked = unpack_layer(fs::File::open(blob).unwrap(), &target);
        (target, unpacked.map_err(|error| error.to_string()))
    };
    let (_, climbing) = attempt("climbing", &|layer| {
        file(layer, "a/../../outside/victim", b"broken");
    });
    assert!(climbing.unwrap_err().contains("leads out of the root"));
    // Through a link that the layer planted: within the root, or not at all.
    let (target, _) = attempt("planted", &|layer| {
        link(layer, tar::EntryType::Symlink, "way", outside);
        file(layer, "way/victim", b"broken");
    });
    assert!(target.join("way").is_symlink());
    let (_, hard) = attempt("hard", &|layer| {
        link(layer, tar::EntryType::Link, "alias", "../outside/victim");
    });
    assert!(hard.unwrap_err().contains("leads out of the root"));
    // Over a link: the link is replaced, not followed.
    let (target, replaced) = attempt("replaced", &|layer| {
        link(layer, tar::EntryType::Symlink, "victim", &format!("{outside}/victim"));
        file(layer, "victim", b"own");
    });
    replaced.unwrap();
    assert_eq!(fs::read(target.join("victim")).unwrap(), b"own");
    assert_eq!(fs::read(format!("{outside}/victim")).unwrap(), b"whole");
}

/// Path, mode and content of a layer's entries; directories have no content.
type Entries<'a> = &'a [(&'a str, u32, Option<&'a [u8]>)];

fn layer(entries: Entries<'_>) -> Vec<u8> {
    let mut tar = tar::Builder::new(vec![]);
    for (path, mode, content) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(match content {
            Some(_) => tar::EntryType::Regular,
            None => tar::EntryType::Directory,
        });
        header.set_mode(*mode);
        raw(&mut tar, header, path, content.unwrap_or_default());
    }
    tar.into_inner().unwrap()
}

/// Imports an image and mounts it as a container sees it.
struct Mounted {
    test: TestStore,
    root: std::path::PathBuf,
}

impl Mounted {
    fn new(layers: &[Vec<u8>]) -> Self {
        tests::require_root();
        let test = TestStore::new();
        let made = image(ARCHITECTURE, layers, layers);
        let archive = test.file("image.tar", &layout(&[(&made, named("layers:1"))]));
        let imported = test.store.import(&archive, |_| ()).unwrap();
        let lower = test.store.acquire(&imported[0], "test").unwrap();
        let lower: Vec<&str> = lower.iter().map(|path| path.to_str().unwrap()).collect();
        let root = test.directory.path().join("root");
        fs::create_dir(&root).unwrap();
        let empty = test.directory.path().join("empty");
        fs::create_dir(&empty).unwrap(); // Overlayfs wants two lower directories at least.
        let options = format!("lowerdir={}:{}", empty.display(), lower.join(":"));
        let none = nix::mount::MsFlags::empty();
        nix::mount::mount(Some("overlay"), &root, Some("overlay"), none, Some(options.as_str()))
            .unwrap();
        Self { test, root }
    }

    /// The tree of a container where overlayfs is refused.
    fn copy(&self) -> std::path::PathBuf {
        let target = self.test.directory.path().join("copy");
        fs::create_dir(&target).unwrap();
        let image = self.test.store.find("layers:1").unwrap().unwrap();
        self.test.store.copy_tree(&image, &target).unwrap();
        target
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = nix::mount::umount2(&self.root, nix::mount::MntFlags::MNT_DETACH);
    }
}

/// Every path below a directory with its mode and size.
fn tree(root: &std::path::Path) -> Vec<String> {
    use std::os::unix::fs::MetadataExt;
    let mut found = vec![];
    let mut open = vec![root.to_owned()];
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(directory).unwrap().flatten() {
            let metadata = entry.path().symlink_metadata().unwrap();
            let path = entry.path().strip_prefix(root).unwrap().display().to_string();
            let size = if metadata.is_dir() { 0 } else { metadata.size() };
            found.push(format!("{path} {:o} {size}", metadata.mode() & 0o7777));
            if metadata.is_dir() {
                open.push(entry.path());
            }
        }
    }
    found.sort();
    found
}

#[test]
fn layers_change_those_below_as_a_container_engine_does() {
    let linked = {
        let mut tar = tar::Builder::new(layer(&[("both/a", 0o600, Some(b"1234"))]));
        tar.get_mut().truncate(1024); // Without the two empty blocks at the end.
        link(&mut tar, tar::EntryType::Link, "both/b", "both/a");
        link(&mut tar, tar::EntryType::Symlink, "lib", "usr/lib");
        tar.into_inner().unwrap()
    };
    let layers = [
        layer(&[
            ("tmp/", 0o1777, None),
            ("root/", 0o700, None),
            ("usr/lib/", 0o751, None),
            ("data/", 0o700, None),
            ("data/old", 0o600, Some(b"old")),
            ("late/", 0o700, None),
            ("late/sub/", 0o700, None),
            ("late/sub/old", 0o600, Some(b"old")),
            ("opaque/", 0o750, None),
            ("opaque/sub/", 0o750, None),
            ("opaque/sub/old", 0o600, Some(b"old")),
        ]),
        linked,
        layer(&[
            // No entries for the directories above.
            ("tmp/hello", 0o644, Some(b"hi")),
            ("root/x/y", 0o4755, Some(b"set-user-ID")),
            ("lib/new", 0o644, Some(b"through the link")),
            // The deletion before the addition, and behind it.
            (".wh.data", 0, Some(b"")),
            ("data/", 0o755, None),
            ("data/new", 0o644, Some(b"new")),
            ("late/sub/new", 0o644, Some(b"new")),
            ("late/.wh.sub", 0, Some(b"")),
            ("opaque/sub/new", 0o644, Some(b"new")),
            ("opaque/.wh..wh..opq", 0, Some(b"")),
            ("both/.wh.a", 0, Some(b"")),
        ]),
    ];
    let expected = [
        "both 755 0",
        "both/b 600 4",
        "data 755 0",
        "data/new 644 3",
        "late 700 0",
        "late/sub 700 0",
        "late/sub/new 644 3",
        "lib 777 7",
        "opaque 750 0",
        "opaque/sub 750 0",
        "opaque/sub/new 644 3",
        "root 700 0",
        "root/x 755 0",
        "root/x/y 4755 11",
        "tmp 1777 0",
        "tmp/hello 644 2",
        "usr 755 0",
        "usr/lib 751 0",
        "usr/lib/new 644 16",
    ];
    let image = Mounted::new(&layers);
    assert_eq!(tree(&image.root), expected);
    assert_eq!(tree(&image.copy()), expected, "copied");
}

#[test]
fn one_layer_over_two_bases_fits_both() {
    use std::os::unix::fs::MetadataExt;
    let top = layer(&[("tmp/x", 0o644, Some(b"x"))]);
    for mode in [0o1777, 0o700] {
        let image = Mounted::new(&[layer(&[("tmp/", mode, None)]), top.clone()]);
        assert_eq!(fs::metadata(image.root.join("tmp")).unwrap().mode() & 0o7777, mode);
    }
}

/// `LENGTH KEY=VALUE\n`, where the length counts itself.
fn pax_record(key: &str, value: &[u8]) -> Vec<u8> {
    let rest = key.len() + value.len() + 3;
    let length = (1..5)
        .map(|digits| rest + digits)
        .find(|length| length.to_string().len() + rest == *length);
    let mut record = format!("{} {key}=", length.expect("a short record")).into_bytes();
    record.extend_from_slice(value);
    record.push(b'\n');
    record
}

#[test]
fn capabilities_survive_whatever_bytes_they_have() {
    // cap_dac_override and cap_fowner: the mask's first byte is a line break.
    let capability = [1, 0, 0, 2, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let mut tar = tar::Builder::new(vec![]);
    let mut records = pax_record("SCHILY.xattr.security.capability", &capability);
    records.extend(pax_record("SCHILY.xattr.trusted.overlay.opaque", b"y"));
    let mut header = tar::Header::new_ustar();
    header.set_entry_type(tar::EntryType::XHeader);
    raw(&mut tar, header, "PaxHeaders/tool", &records);
    let mut header = tar::Header::new_ustar();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o755);
    raw(&mut tar, header, "tool", b"program");
    let image = Mounted::new(&[tar.into_inner().unwrap()]);
    let tool = image.root.join("tool");
    let mut value = [0; 64];
    let length = rustix::fs::getxattr(&tool, "security.capability", &mut value).unwrap();
    assert_eq!(&value[..length], capability);
}

#[test]
fn long_names_are_whole() {
    let name = format!("{}/{}", "d".repeat(120), "f".repeat(200));
    let mut tar = tar::Builder::new(vec![]);
    let mut header = tar::Header::new_gnu();
    header.set_mode(0o644);
    header.set_size(3);
    tar.append_data(&mut header, &name, &b"abc"[..]).unwrap();
    let image = Mounted::new(&[layer(&[("a", 0o644, Some(b"a"))]), tar.into_inner().unwrap()]);
    assert_eq!(fs::read(image.root.join(name)).unwrap(), b"abc");
}
