//! Imports of archives, and the names of images.

use std::fs;
use std::path::Path;

use container_runtime::image::{Error, HELLO_REFERENCE, Progress};
use serde_json::json;

use super::pulls::{entry, index, version};
use super::support::{
    ARCHITECTURE, TestStore, digest, file, gzip, image, layout, link, named, tar, two_layers,
};

#[test]
fn an_oci_layout_is_imported_listed_and_removed() {
    tests::require_root();
    let test = TestStore::new();
    let (layers, stored) = two_layers();
    let made = image(ARCHITECTURE, &layers, &stored);
    let archive = test.file("web.tar.gz", &gzip(&layout(&[(&made, named("example.com/web:1"))])));
    let mut steps = vec![];
    let imported = test.store.import(&archive, |step| steps.push(step)).unwrap();
    assert_eq!(imported[0].references, ["example.com/web:1"]);
    assert_eq!(imported[0].id, digest(&made.config));
    let at_digest = format!("example.com/web@{}", digest(&made.manifest));
    assert_eq!(imported[0].digests, std::slice::from_ref(&at_digest));
    assert!(matches!(steps.first(), Some(Progress::Reading { .. })));
    assert_eq!(steps.last(), Some(&Progress::Unpacking { done: 2, layers: 2 }));

    let found = test.store.find("example.com/web:1").unwrap().expect("it is there");
    for name in [at_digest.as_str(), &found.id, &found.id[7..19]] {
        assert_eq!(test.store.find(name).unwrap().as_ref(), Some(&found), "{name}");
    }
    let config = test.store.config(&found).unwrap();
    assert_eq!((config.user.as_str(), config.stop_signal.as_str()), ("web", "SIGQUIT"));
    assert_eq!((config.cmd, config.entrypoint), (vec!["serve".to_owned()], vec![]));
    let directorys = test.store.acquire(&found, "container").unwrap();
    assert_eq!(
        fs::read_to_string(directorys[0].join("etc/motd")).unwrap(),
        "hello",
        "topmost first"
    );
    assert_eq!(fs::read_to_string(directorys[1].join("big")).unwrap(), "1");

    // Held by a container, the layers outlast the image; then nothing is left.
    test.store.remove("example.com/web:1").unwrap();
    assert!(test.names().is_empty());
    assert!(directorys[1].join("big").exists());
    test.store.release("container").unwrap();
    test.store.import(&archive, |_| ()).unwrap();
    test.store.remove(&found.id).unwrap();
    assert_eq!(test.content(), 0);
    let error = test.store.remove("example.com/web:1").unwrap_err();
    assert_eq!(error.to_string(), "no image is called \"example.com/web:1\"");
}

#[test]
fn the_image_of_this_machine_is_chosen() {
    let test = TestStore::new();
    let (layers, stored) = two_layers();
    let (ours, other) = (image(ARCHITECTURE, &layers, &stored), image("s390x", &layers, &stored));
    let platform = |architecture: &str| {
        json!({
            "platform": { "architecture": architecture, "os": "linux" },
            "annotations": { "io.containerd.image.name": "docker.io/library/multi:2" },
        })
    };
    let both = layout(&[(&other, platform("s390x")), (&ours, platform(ARCHITECTURE))]);
    let imported = test.store.import(&test.file("both.tar", &both), |_| ()).unwrap();
    assert_eq!(imported.len(), 1);
    assert_eq!(imported[0].id, digest(&ours.config));
    assert_eq!(imported[0].references, ["docker.io/library/multi:2"]);

    // The index tells the platform, or the image's own configuration alone.
    for extra in [platform("s390x"), named("foreign:1")] {
        let foreign = test.file("foreign.tar", &layout(&[(&other, extra)]));
        let error = test.store.import(&foreign, |_| ()).unwrap_err().to_string();
        assert!(error.contains("only for linux/s390x"), "{error}");
    }
}

#[test]
fn what_docker_saves_is_imported() {
    let test = TestStore::new();
    let (layers, _) = two_layers();
    let made = image(ARCHITECTURE, &layers, &layers);
    let manifest = json!([{
        "Config": "c.json",
        "RepoTags": ["saved:1", "saved:again"],
        "Layers": ["a/layer.tar", "b/layer.tar"],
    }]);
    let manifest = serde_json::to_vec(&manifest).unwrap();
    let mut archive = tar::Builder::new(vec![]);
    file(&mut archive, "manifest.json", &manifest);
    file(&mut archive, "c.json", &made.config);
    file(&mut archive, "a/layer.tar", &layers[0]);
    file(&mut archive, "real/layer.tar", &layers[1]);
    link(&mut archive, tar::EntryType::Symlink, "b/layer.tar", "../real/layer.tar");
    let archive = test.file("saved.tar", &archive.into_inner().unwrap());
    let imported = test.store.import(&archive, |_| ()).unwrap();
    assert_eq!(imported[0].id, digest(&made.config));
    assert_eq!(
        imported[0].references,
        ["docker.io/library/saved:1", "docker.io/library/saved:again"]
    );
    // One name less, the image stays; a name that moves leaves it.
    test.store.remove("saved:again").unwrap();
    assert_eq!(test.names(), ["docker.io/library/saved:1"]);
    let base = vec![layers[0].clone()];
    let other = layout(&[(&image(ARCHITECTURE, &base, &base), named("saved:1"))]);
    test.store.import(&test.file("other.tar", &other), |_| ()).unwrap();
    assert_eq!(test.names(), ["docker.io/library/saved:1"]);
    assert_ne!(test.store.find("saved:1").unwrap().expect("it moved").id, imported[0].id);
}

#[test]
fn invalid_archives_are_refused_and_leave_nothing() {
    let test = TestStore::new();
    let (layers, stored) = two_layers();
    let sound = image(ARCHITECTURE, &layers, &stored);
    let mut lacking = image(ARCHITECTURE, &layers, &stored);
    lacking.blobs.remove(0);
    // The right blob by its digest, but not what the configuration promises.
    let wrong = image(ARCHITECTURE, &[layers[1].clone(), layers[0].clone()], &stored);
    let mut tampered = layout(&[(&sound, named("t:1"))]);
    let at = tampered.windows(5).position(|bytes| bytes == b"hello").expect("the motd");
    tampered[at] = b'j';
    for (bytes, expected) in [
        (b"nothing of the kind".to_vec(), "is no image archive"),
        (tar(&[("readme", Some(b"x"))]), "neither index.json"),
        (tar(&[("../escape", Some(b"x"))]), "leads out of it"),
        (layout(&[(&lacking, named("t:1"))]), "lacks sha256:"),
        (tampered, "has digest sha256:"),
        (layout(&[(&wrong, named("t:1"))]), "content of layer sha256:"),
        (layout(&[(&sound, named("Not/Lower:1"))]), "must be lowercase"),
        (tar(&[("index.json", Some(b"{"))]), "is not valid"),
    ] {
        let archive = test.file("bad.tar", &bytes);
        let error = test.store.import(&archive, |_| ()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error:?} should say {expected:?}");
    }
    let missing = test.store.import(Path::new("/no/such.tar"), |_| ()).unwrap_err();
    assert!(matches!(missing, Error::Io { .. }));
    assert!(test.file("escape", b"").exists());
}

#[test]
fn the_built_in_image_is_there_when_asked_for() {
    let test = TestStore::new();
    assert!(test.store.list().unwrap().is_empty(), "opening costs nothing");
    for name in ["coracle/hello:1", "docker.io/coracle/hello:1"] {
        let hello = test.store.find(name).unwrap().expect("it is built in");
        assert_eq!(hello.references, [HELLO_REFERENCE]);
        assert_eq!(test.store.config(&hello).unwrap().entrypoint, ["/hello"]);
    }
    assert_eq!(test.store.find("coracle/hello:2").unwrap(), None);
    assert_eq!(test.names(), [HELLO_REFERENCE]);
}

#[test]
fn an_image_from_a_pipe_is_found_by_the_digest_of_its_index() {
    let test = TestStore::new();
    let mut made = version("1");
    made.manifest = index(&[entry(&made.manifest, json!(null))]);
    made.blobs.push(made.manifest.clone());
    let archive = gzip(&layout(&[(&made, named("example.test/app:1"))]));
    let (reader, mut writer) = std::io::pipe().unwrap();
    std::thread::spawn(move || std::io::Write::write_all(&mut writer, &archive));
    let pipe = std::fs::File::from(std::os::fd::OwnedFd::from(reader));
    test.store.import_from(pipe, "standard input".as_ref(), |_| ()).unwrap();
    let pinned = format!("example.test/app:1@{}", digest(&made.manifest));
    assert_eq!(test.store.find(&pinned).unwrap().unwrap().id, digest(&made.config));
}

#[test]
fn an_import_reads_and_writes_only_the_layers_that_it_lacks() {
    const BASE_BYTES: usize = 8 << 20;
    tests::require_root();
    let moved = || {
        let counters = fs::read_to_string("/proc/thread-self/io").unwrap();
        ["rchar: ", "wchar: "].map(|name| {
            let count = counters.lines().find_map(|line| line.strip_prefix(name));
            count.unwrap().parse::<usize>().unwrap()
        })
    };
    let test = TestStore::new();
    let base = tar(&[("large", Some(&vec![7; BASE_BYTES]))]);
    for (build, format) in ["first", "layout", "gzip", "podman"].into_iter().enumerate() {
        let layers = [base.clone(), tar(&[("version", Some(format.as_bytes()))])];
        let made = image(ARCHITECTURE, &layers, &layers);
        let names = layers.each_ref().map(|layer| format!("{}.tar", &digest(layer)[7..]));
        let listing = json!([{"Config": "c.json", "RepoTags": ["app:dev"], "Layers": names}]);
        let archive = match format {
            "gzip" => gzip(&layout(&[(&made, named("app:dev"))])),
            "podman" => tar(&[
                (&names[0], Some(&layers[0])),
                (&names[1], Some(&layers[1])),
                ("c.json", Some(&made.config)),
                ("manifest.json", Some(listing.to_string().as_bytes())),
            ]),
            _ => layout(&[(&made, named("app:dev"))]),
        };
        let archive = test.file("app.tar", &archive);
        let before = moved();
        let imported = test.store.import(&archive, |_| ()).unwrap().remove(0);
        for (before, after) in before.into_iter().zip(moved()) {
            assert!(build == 0 || after - before < BASE_BYTES / 8, "{format}: {}", after - before);
        }
        let copy = test.directory.path().join(format);
        fs::create_dir(&copy).unwrap();
        test.store.copy_tree(&imported, &copy).expect("its blobs are whole");
        assert_eq!(fs::read_to_string(copy.join("version")).unwrap(), format);
    }
}
