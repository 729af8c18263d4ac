//! Guards between a container and its node, each tried on marker files of the test.

use std::fs::{self, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use nix::libc;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use runtime_contract::{ContainerConfig, ExecOutput, Mount, Propagation, Runtime, Sandbox};
use rustix::fs::{CWD, FileType, Mode, mknodat};
use rustix::thread::CapabilitySet;
use serde_json::json;
use tar::EntryType;

use super::image::import_layers;
use super::support::{Node, TIMEOUT, eventually, processes_with};

/// A layer of entries without content: type, path, and the target of a link.
pub fn layer(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut tar = tar::Builder::new(vec![]);
    for (kind, path, target) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(*kind);
        header.set_mode(0o755);
        header.set_size(0);
        header.set_uid(u32::MAX.into()); // No id, which must not keep the layer from being unpacked.
        if target.is_empty() {
            tar.append_data(&mut header, path, std::io::empty()).unwrap();
        } else {
            tar.append_link(&mut header, path, target).unwrap();
        }
    }
    tar.into_inner().unwrap()
}

pub fn of_image(node: &Node, image: &str, args: &[&str]) -> ContainerConfig {
    ContainerConfig { image: format!("{image}:1"), ..node.container_config(image, args) }
}

/// The reason why a container is not created or not started.
pub async fn refusal(node: &Node, sandbox: &Sandbox, config: ContainerConfig) -> String {
    match node.runtime.create_container(&sandbox.id, config).await {
        Ok(id) => node.runtime.start_container(&id).await.expect_err("a refusal").to_string(),
        Err(error) => error.to_string(),
    }
}

async fn shell(node: &Node, id: &str, script: &str) -> ExecOutput {
    let words = ["sh", "-c", script].map(str::to_owned);
    node.runtime.exec_sync(id, &words, TIMEOUT).await.unwrap()
}

/// Each process of a container begins as a fork of the shim, with the same `/proc/self/exe`.
#[tokio::test(flavor = "multi_thread")]
async fn the_nodes_program_is_read_only_for_pods() {
    let node = Node::start().await;
    let sandbox = node.sandbox("program").await;
    let shim = processes_with(&sandbox.id)[0];
    let (held, own) = (format!("/proc/{shim}/exe"), fs::metadata(&node.config.shim_exe).unwrap());
    // The mode that it has already, so that nothing changes if the guard is open.
    let error = fs::set_permissions(&held, own.permissions()).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ReadOnlyFilesystem);
    assert_eq!(fs::metadata(&held).unwrap().ino(), own.ino(), "it is no copy");
    assert_eq!(fs::read_to_string(format!("/proc/{shim}/comm")).unwrap(), "test-shim\n");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_runtimes_directories_are_closed_to_other_users() {
    let mut node = Node::start().await;
    let directories = ["", "images", "sandboxes"].map(|name| node.config.root.join(name));
    let modes = || directories.each_ref().map(|path| path.metadata().unwrap().mode() & 0o777);
    assert_eq!(modes(), [0o700; 3]);
    node.crash().await;
    for path in &directories {
        fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    }
    node.reopen().await;
    assert_eq!(modes(), [0o700; 3], "also those of an earlier release");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_images_user_and_accounts_are_not_trusted() {
    let node = Node::start().await;
    let sandbox = node.sandbox("accounts").await;
    import_layers(&node, "large:1", vec![], json!({ "User": "4294967295" }));
    let mut config = of_image(&node, "large", &["id"]);
    config.security.run_as_non_root = true;
    let said = refusal(&node, &sandbox, config).await;
    assert!(said.contains("ids go from 0 to 2147483647"), "{said}");

    // Whoever opens the pipe waits for good. The C library would, to find a home directory.
    let pipe = layer(&[(EntryType::Fifo, "etc/passwd", "")]);
    import_layers(&node, "pipe:1", vec![pipe], json!({ "Env": ["HOME="] }));
    let env = node.output(&sandbox, of_image(&node, "pipe", &["env"])).await;
    assert!(env.contains("HOME=/root\n"), "{env}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn links_of_images_and_volumes_do_not_lead_to_the_host() {
    let node = Node::start().await;
    let sandbox = node.sandbox("links").await;
    let outside = node.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("ptmx"), "marker").unwrap();
    let outside = outside.to_str().unwrap();
    let link = |name| {
        layer(&[(EntryType::Directory, &outside[1..], ""), (EntryType::Symlink, name, outside)])
    };
    for name in ["dev", "proc", "sys"] {
        import_layers(&node, &format!("{name}:1"), vec![link(name)], json!({}));
        let said = refusal(&node, &sandbox, of_image(&node, name, &["id"])).await;
        assert!(said.contains(&format!("\"/{name}\": the image has a link")), "{said}");
    }
    let additions = json!({ "Volumes": { "/way": {} }, "WorkingDir": "/way/made" });
    import_layers(&node, "way:1", vec![link("way")], additions);
    assert_eq!(node.output(&sandbox, of_image(&node, "way", &["list", "/way"])).await, "made\n");

    // The image's volume lies in one of the pod, where another container has left a link.
    let shared = node.path().join("shared");
    fs::create_dir(&shared).unwrap();
    symlink(outside, shared.join("inner")).unwrap();
    let additions = json!({ "Volumes": { "/shared/inner": {} } });
    import_layers(&node, "nested:1", vec![link("way")], additions);
    let mut config = of_image(&node, "nested", &["list", "/shared/inner"]);
    config.mounts = vec![Mount::bind(&shared, "/shared")];
    assert_eq!(node.output(&sandbox, config).await, "");
    assert_eq!(base::file::list(Path::new(outside)).unwrap(), ["ptmx"]);
    assert_eq!(fs::read(Path::new(outside).join("ptmx")).unwrap(), b"marker");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_volume_is_mounted_in_proc() {
    let node = Node::start().await;
    let sandbox = node.sandbox("proc").await;
    let (outer, inner) = (node.path().join("outer"), node.path().join("inner"));
    fs::create_dir(&outer).unwrap();
    fs::create_dir(&inner).unwrap();
    let with = |target: &str| ContainerConfig {
        mounts: vec![Mount::bind(&outer, "/outer"), Mount::bind(&inner, target)],
        ..node.container_config("main", &["print", "started"])
    };
    let said = refusal(&node, &sandbox, with("/proc/self/attr")).await;
    assert!(said.contains("\"/proc/self/attr\": the path leads into /proc"), "{said}");
    assert_eq!(node.output(&sandbox, with("/outer/nested")).await, "started\n");
    node.finish().await;
}

/// Each link appears after the container's creation, as one of another container can.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_link_does_not_redirect_a_nested_mount() {
    let node = Node::start().await;
    let sandbox = node.sandbox("late").await;
    let [outer, inner, outside] = ["outer", "inner", "outside"].map(|name| node.path().join(name));
    for directory in [&outer, &inner, &outside] {
        fs::create_dir(directory).unwrap();
    }
    fs::write(outside.join("ptmx"), "marker").unwrap();
    symlink(&outside, inner.join("dev")).unwrap();
    for (name, target) in [("root", "/"), ("dev", "/dev"), ("proc", "/proc/sys/kernel")] {
        let mut config = node.container_config(name, &["print", "started"]);
        let nested = format!("/outer/{name}");
        config.mounts = vec![Mount::bind(&outer, "/outer"), Mount::bind(&inner, nested)];
        let id = node.runtime.create_container(&sandbox.id, config).await.unwrap();
        symlink(target, outer.join(name)).unwrap();
        let said = node.runtime.start_container(&id).await.unwrap_err().to_string();
        assert!(said.contains("it has become a link"), "{target}: {said}");
    }
    assert_eq!(base::file::list(&inner).unwrap(), ["dev"]);
    assert_eq!(base::file::list(&outside).unwrap(), ["ptmx"]);
    assert_eq!(fs::read(outside.join("ptmx")).unwrap(), b"marker");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nested_volumes_keep_their_own_access() {
    let node = Node::start().await;
    let sandbox = node.sandbox("nested").await;
    let [outer, inner, file] = ["outer", "inner", "file"].map(|name| node.path().join(name));
    fs::create_dir_all(outer.join("inner")).unwrap();
    fs::create_dir(&inner).unwrap();
    fs::write(&file, "marker").unwrap();
    let mut config = node.container_config("main", &["sleep", "600"]);
    config.mounts = vec![
        Mount { readonly: true, recursive_readonly: true, ..Mount::bind(&outer, "/outer") },
        Mount::bind(&inner, "/outer/inner"),
        Mount { readonly: true, ..Mount::bind(&file, "/outer/inner/new/file") },
    ];
    let id = node.run(&sandbox, config).await;
    assert_eq!(shell(&node, &id, "cat /outer/inner/new/file").await.stdout, b"marker");
    for (path, writes) in [("x", false), ("inner/x", true), ("inner/new/file", false)] {
        let output = shell(&node, &id, &format!("true >/outer/{path}")).await;
        assert_eq!(output.exit_code == 0, writes, "{path}");
    }
    assert!(inner.join("x").exists());
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nested_volume_keeps_its_own_propagation() {
    let node = Node::start().await;
    let [outer, inner] = ["outer", "inner"].map(|name| node.path().join(name));
    let later = inner.join("later");
    let mount_tmpfs = |path: &Path| {
        fs::create_dir(path).unwrap();
        mount(Some("test"), path, Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
    };
    fs::create_dir_all(outer.join("inner")).unwrap();
    mount_tmpfs(&inner);
    mount(None::<&str>, &inner, None::<&str>, MsFlags::MS_SHARED, None::<&str>).unwrap();
    let sandbox = node.sandbox("propagation").await;
    let mut config = node.container_config("main", &["sleep", "600"]);
    config.mounts = vec![
        Mount::bind(&outer, "/outer"),
        Mount { propagation: Propagation::HostToContainer, ..Mount::bind(&inner, "/outer/inner") },
    ];
    let id = node.run(&sandbox, config).await;
    mount_tmpfs(&later);
    fs::write(later.join("file"), "marker").unwrap();
    let seen = shell(&node, &id, "cat /outer/inner/later/file").await.stdout;
    umount2(&inner, MntFlags::MNT_DETACH).unwrap();
    assert_eq!(seen, b"marker");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_does_not_stand_in_for_terminals_or_the_null_device() {
    let node = Node::start().await;
    let sandbox = node.sandbox("terminal").await;
    let volume = node.path().join("volume");
    fs::create_dir(&volume).unwrap();
    fs::write(volume.join("ptmx"), "marker").unwrap();
    let mut config = node.container_config("terminal", &["id"]);
    config.tty = true;
    config.mounts = vec![Mount::bind(&volume, "/dev/pts")];
    let said = refusal(&node, &sandbox, config).await;
    assert!(said.contains("a volume covers /dev/pts"), "{said}");

    // Masks are made of the runtime's own null device, whatever a volume at /dev holds.
    symlink("ptmx", volume.join("null")).unwrap();
    let mut config = node.container_config("masks", &["cat", "/dev/null", "/proc/interrupts"]);
    config.mounts = vec![Mount::bind(&volume, "/dev")];
    assert_eq!(node.output(&sandbox, config).await, "marker");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_descriptor_of_the_shim_is_open_when_a_program_is_looked_up() {
    let node = Node::start().await;
    let sandbox = node.sandbox("descriptors").await;
    let id = node.run(&sandbox, node.container_config("main", &["sleep", "600"])).await;
    let shim = processes_with(&sandbox.id)[0];
    let log = node.container(&id).await.log_path.canonicalize().unwrap();
    let open = fs::read_dir(format!("/proc/{shim}/fd")).unwrap().flatten();
    let mut logs = open.filter(|entry| entry.path().read_link().is_ok_and(|file| file == log));
    let number = logs.next().expect("the shim writes the log").file_name();
    let command = [format!("/proc/self/fd/{}", number.display())];
    let output = node.runtime.exec_sync(&id, &command, TIMEOUT).await.unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.ends_with("no such file or directory"), "{said}");
    node.finish().await;
}

/// The host's process ids give the path a descriptor that is sure to be a directory: one of the test.
#[tokio::test(flavor = "multi_thread")]
async fn a_descriptor_of_the_host_is_no_working_directory() {
    let node = Node::start().await;
    let mut config = node.sandbox_config("directory");
    config.host_pid = true;
    let sandbox = node.runtime.run_pod_sandbox(config).await.unwrap();
    let outside = node.path().join("outside");
    fs::create_dir(&outside).unwrap();
    let open = fs::File::open(&outside).unwrap();
    let mut config = node.container_config("main", &["write", "marker", "x"]);
    config.working_dir = format!("/proc/{}/fd/{}", std::process::id(), open.as_raw_fd());
    let said = refusal(&node, &sandbox, config).await;
    assert!(said.contains("current working directory is safe"), "{said}");
    assert!(!outside.join("marker").exists());
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_does_not_follow_its_working_directory_to_the_host() {
    let node = Node::start().await;
    let mut config = node.sandbox_config("command");
    config.host_pid = true;
    let sandbox = node.runtime.run_pod_sandbox(config).await.unwrap();
    let (volume, outside) = (node.path().join("volume"), node.path().join("outside"));
    fs::create_dir_all(volume.join("work")).unwrap();
    fs::create_dir(&outside).unwrap();
    let mut config = node.container_config("main", &["sleep", "600"]);
    config.mounts = vec![Mount::bind(&volume, "/volume")];
    config.working_dir = "/volume/work".into();
    let id = node.run(&sandbox, config).await;
    let command = ["/hello", "write", "marker", "x"].map(str::to_owned);
    let write = async || node.runtime.exec_sync(&id, &command, TIMEOUT).await;
    assert_eq!(write().await.unwrap().exit_code, 0);
    fs::rename(volume.join("work"), volume.join("former")).unwrap();
    assert!(volume.join("former/marker").exists());
    let said = write().await.unwrap_err().to_string();
    assert!(said.contains("working directory \"/volume/work\": ENOENT"), "{said}");

    let open = fs::File::open(&outside).unwrap();
    let target = format!("/proc/{}/fd/{}", std::process::id(), open.as_raw_fd());
    symlink(target, volume.join("work")).unwrap();
    let said = write().await.unwrap_err().to_string();
    assert!(said.contains("is not within the container"), "{said}");
    assert!(!outside.join("marker").exists());
    node.finish().await;
}

/// True if root without `CAP_SYS_PTRACE`, as a container has it, may follow the links of a process.
fn is_dumpable(pid: i32) -> bool {
    let look = move || {
        let mut sets = rustix::thread::capabilities(None).unwrap();
        sets.effective.remove(CapabilitySet::SYS_PTRACE);
        rustix::thread::set_capabilities(None, sets).unwrap();
        fs::read_link(format!("/proc/{pid}/exe")).is_ok()
    };
    std::thread::spawn(look).join().unwrap()
}

/// A lease on the program holds the process in its exec, while it is still a fork of the shim.
#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_enters_a_container_is_not_dumpable() {
    const F_SETSIG: i32 = 10;
    let node = Node::start().await;
    let sandbox = node.sandbox("dumpable").await;
    let volume = node.path().join("volume");
    fs::create_dir(&volume).unwrap();
    // Never open for writing: a fork of another test would keep that, and the lease be refused.
    mknodat(CWD, volume.join("program"), FileType::RegularFile, Mode::RWXU, 0).unwrap();
    let word = format!("ordinary-{}", std::process::id());
    let script = format!("sleep 600; echo {word}");
    let mut config = node.container_config("main", &["-c", &script]);
    config.command = vec!["sh".into()];
    config.mounts = vec![Mount::bind(&volume, "/volume")];
    let id = node.run(&sandbox, config).await;
    eventually("an ordinary process of the container is dumpable", || async {
        processes_with(&word).into_iter().any(is_dumpable).then_some(())
    })
    .await;

    let program = fs::File::open(volume.join("program")).unwrap();
    // SAFETY: the descriptor is open, and these commands take a number.
    let fcntl =
        |command: i32, value: i32| unsafe { libc::fcntl(program.as_raw_fd(), command, value) };
    // SIGIO, the default, would end the tests.
    assert_eq!(fcntl(F_SETSIG, libc::SIGURG), 0);
    assert_eq!(fcntl(libc::F_SETLEASE, libc::F_WRLCK), 0);
    let before = processes_with(&sandbox.id);
    let look = async {
        eventually("the exec waits for the lease", || async {
            (fcntl(libc::F_GETLEASE, 0) != libc::F_WRLCK).then_some(())
        })
        .await;
        let forks = processes_with(&sandbox.id).into_iter().filter(|pid| !before.contains(pid));
        let dumpable: Vec<bool> = forks.map(is_dumpable).collect();
        fcntl(libc::F_SETLEASE, libc::F_UNLCK);
        dumpable
    };
    let command = ["/volume/program".to_owned()];
    let (_, dumpable) = tokio::join!(node.runtime.exec_sync(&id, &command, TIMEOUT), look);
    assert!(!dumpable.is_empty() && !dumpable.contains(&true), "{dumpable:?}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hooks_background_process_holds_no_file_of_the_node() {
    let node = Node::start().await;
    let sandbox = node.sandbox("hook").await;
    let id = node.run(&sandbox, node.container_config("main", &["sleep", "600"])).await;
    assert_ne!(shell(&node, &id, "test -f /proc/self/fd/1").await.exit_code, 0);
    // More than a pipe holds, after the hook has ended.
    let script = "{ while test ! -e /go; do sleep 0.01; done; seq 50000 && touch /end; } & echo on";
    assert_eq!(shell(&node, &id, script).await.stdout, b"on\n");
    shell(&node, &id, "touch /go").await;
    eventually("the background process has written it all", || async {
        (shell(&node, &id, "test -e /end").await.exit_code == 0).then_some(())
    })
    .await;
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_has_no_more_processes_than_its_limit() {
    let node = Node::start().await;
    let mut config = node.sandbox_config("processes");
    config.pids_limit = Some(12);
    let sandbox = node.runtime.run_pod_sandbox(config).await.unwrap();
    let mut config = node.container_config("main", &["-c", &"sleep 600 & ".repeat(24)]);
    config.command = vec!["sh".into()];
    let (_, said) = node.outcome(&sandbox, config).await;
    assert!(said.contains("Resource temporarily unavailable"), "{said}");
    node.finish().await;
}
