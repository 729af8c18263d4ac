//! Attributes and confinement of containers' processes.

use runtime_contract::{ContainerConfig, Mount, Resources, Runtime, SeccompProfile, Security};

use super::support::{self, Node};

/// A field of `/proc/<pid>/status`.
fn field(status: &str, name: &str) -> String {
    let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    line.expect(name).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn users_and_capabilities_are_as_requested() {
    let node = Node::start().await;
    let sandbox = node.sandbox("users").await;
    let root = node.output(&sandbox, node.container_config("root", &["id"])).await;
    assert_eq!(field(&root, "Uid"), "0 0 0 0");
    assert_eq!(field(&root, "CapEff"), "00000000a80425fb", "containerd's default set");
    assert_eq!(field(&root, "NoNewPrivs"), "0");

    let mut config = node.container_config("user", &["id"]);
    config.security = Security {
        run_as_user: Some(1000),
        run_as_group: Some(2000),
        run_as_non_root: true,
        supplemental_groups: vec![3000],
        no_new_privs: true,
        drop_capabilities: vec!["ALL".into()],
        ..Security::default()
    };
    let user = node.output(&sandbox, config).await;
    assert_eq!(field(&user, "Uid"), "1000 1000 1000 1000");
    assert_eq!(field(&user, "Gid"), "2000 2000 2000 2000");
    assert_eq!(field(&user, "Groups"), "2000 3000", "the primary group is among them");
    assert_eq!(field(&user, "CapBnd"), "0000000000000000");
    assert_eq!(field(&user, "NoNewPrivs"), "1");

    let sysctls = ["ip_unprivileged_port_start", "ping_group_range"]
        .map(|name| format!("/proc/sys/net/ipv4/{name}"));
    let config = node.container_config("sysctls", &["cat", &sysctls[0], &sysctls[1]]);
    let sysctls = node.output(&sandbox, config).await;
    assert_eq!(sysctls, "0\n0\t2147483647\n", "as in containerd: low ports and ping for everyone");

    let mut config = node.container_config("privileged", &["id"]);
    config.security.privileged = true;
    let privileged = node.output(&sandbox, config).await;
    let own = std::fs::read_to_string("/proc/self/status").unwrap();
    assert_eq!(field(&privileged, "CapEff"), field(&own, "CapBnd"));

    let mut config = node.container_config("readonly", &["write", "/file", "x"]);
    config.security.readonly_rootfs = true;
    let (code, said) = node.outcome(&sandbox, config).await;
    assert!(code == 1 && said.contains("Read-only file system"), "{said}");
    node.finish().await;
}

/// The process state that runc sets up, for the container and for a command that is run in it.
#[tokio::test(flavor = "multi_thread")]
async fn processes_start_as_runcs_do() {
    let node = Node::start().await;
    let sandbox = node.sandbox("process").await;
    let mut config = node.container_config("main", &["sleep", "600"]);
    config.working_dir = "/work".into();
    config.resources.oom_score_adj = Some(900);
    config.security = Security {
        run_as_user: Some(1000),
        run_as_group: Some(2000),
        supplemental_groups: vec![3000],
        seccomp: SeccompProfile::RuntimeDefault,
        ..Security::default()
    };
    let files = [
        "/proc/self/status",
        "/proc/self/limits",
        "/proc/self/oom_score_adj",
        "/proc/self/stat",
        "/proc/self/environ",
    ];
    let cat = |files: &[&str]| ["cat"].iter().chain(files).map(ToString::to_string).collect();
    let own = ContainerConfig {
        name: "own".into(),
        args: cat(&files),
        log_path: node.path().join("own.log"),
        ..config.clone()
    };
    let own = node.output(&sandbox, own).await;
    let id = node.run(&sandbox, config).await;
    let command: Vec<String> = ["/hello".to_owned()].into_iter().chain(cat(&files)).collect();
    let exec = node.runtime.exec_sync(&id, &command, support::TIMEOUT).await.unwrap();
    let exec = String::from_utf8(exec.stdout).unwrap();

    let open_files = |limits: &str| -> String {
        let line = limits.lines().find(|line| line.starts_with("Max open files"));
        line.expect("the limit").split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let of_test = open_files(&std::fs::read_to_string("/proc/self/limits").unwrap());
    for (which, text) in [("container", &own), ("exec", &exec)] {
        for (name, expected) in [
            ("SigIgn", "0000000000000000"),
            ("SigBlk", "0000000000000000"),
            ("Umask", "0022"),
            ("Uid", "1000 1000 1000 1000"),
            ("Gid", "2000 2000 2000 2000"),
            ("Groups", "2000 3000"),
            ("CapInh", "0000000000000000"),
            ("CapPrm", "0000000000000000"),
            ("CapEff", "0000000000000000"),
            ("CapBnd", "00000000a80425fb"),
            ("CapAmb", "0000000000000000"),
            ("NoNewPrivs", "0"),
            ("Seccomp", "2"),
            ("THP_enabled", "1"),
        ] {
            assert_eq!(field(text, name), expected, "{which}: {name}");
        }
        assert_eq!(open_files(text), of_test, "{which}: limits are those of the kubelet");
        assert!(text.contains("\n900\n"), "{which}: oom_score_adj");
        // pid (name) state parent group session terminal
        let stat = text.lines().find(|line| line.contains(" (hello) ")).expect("the line");
        let ids: Vec<&str> = stat.split(' ').collect();
        assert_eq!((ids[0], ids[0]), (ids[4], ids[5]), "{which}: it leads its session");
        assert_eq!(ids[6], "0", "{which}: no terminal");
        assert!(text.contains("PATH=/bin:/\0HOSTNAME=process\0HOME=/\0"), "{which}: {text}");
    }
    let exec = async |words: &[&str]| {
        let words: Vec<String> = words.iter().map(ToString::to_string).collect();
        let output = node.runtime.exec_sync(&id, &words, support::TIMEOUT).await.unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let groups = exec(&["/hello", "cat", "/proc/self/cgroup"]).await;
    assert_eq!(groups, exec(&["/hello", "cat", "/proc/1/cgroup"]).await);
    // The working directory is the container's, and the standard streams are the user's.
    let written = exec(&["/hello", "write", "here", "x"]).await;
    assert!(written.contains("here: Permission denied"), "{written}");
    assert_eq!(exec(&["/hello", "write", "/proc/self/fd/1", "reopened"]).await, "reopened");
    let mut pipe = node.container_config("pipe", &["write", "/dev/stdout", "to the pipe"]);
    pipe.security.run_as_user = Some(1000);
    assert_eq!(node.output(&sandbox, pipe).await, "to the pipe");
    // Nothing of the shim is open but the three streams and the directory that is listed.
    assert_eq!(exec(&["/hello", "list", "/proc/self/fd"]).await, "0\n1\n2\n3\n");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn seccomp_profiles_are_applied() {
    let node = Node::start().await;
    let sandbox = node.sandbox("seccomp").await;
    let run = async |name: &str, security: Security, args: &[&str]| {
        let config = ContainerConfig { security, ..node.container_config(name, args) };
        node.outcome(&sandbox, config).await
    };
    let default = Security { seccomp: SeccompProfile::RuntimeDefault, ..Security::default() };
    for (name, security, expected) in [
        ("plain", Security::default(), "0"),
        ("default", default.clone(), "2"),
        ("restricted", Security { no_new_privs: true, ..default.clone() }, "2"),
        ("privileged", Security { privileged: true, ..default.clone() }, "0"),
    ] {
        let (_, status) = run(name, security, &["cat", "/proc/self/status"]).await;
        assert_eq!(field(&status, "Seccomp"), expected, "{name}");
    }

    let profile = node.path().join("profile.json");
    std::fs::write(
        &profile,
        r#"{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
            {"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 28}]}"#,
    )
    .unwrap();
    let seccomp = SeccompProfile::Localhost(profile.clone());
    let local = Security { seccomp, ..Security::default() };
    let (code, said) = run("local", local.clone(), &["mkdir", "/new"]).await;
    assert!(code == 1 && said.contains("No space left on device"), "{said}");
    assert_eq!(run("unconfined", Security::default(), &["mkdir", "/new"]).await.0, 0);

    std::fs::write(&profile, r#"{"defaultAction": "DENY"}"#).unwrap();
    let config = ContainerConfig { security: local, ..node.container_config("wrong", &[]) };
    let error = node.runtime.create_container(&sandbox.id, config).await.unwrap_err().to_string();
    let expected = format!(
        "create container: seccomp profile {profile:?}: defaultAction: unknown variant `DENY`"
    );
    assert!(error.starts_with(&expected), "{error}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_of_the_host_are_closed() {
    let node = Node::start().await;
    let sandbox = node.sandbox("devices").await;
    // A node for the kernel's log, which the container finds in a volume.
    let volume = node.path().join("volume");
    std::fs::create_dir(&volume).unwrap();
    let (kind, mode) =
        (nix::sys::stat::SFlag::S_IFCHR, nix::sys::stat::Mode::from_bits_truncate(0o666));
    let device = nix::sys::stat::makedev(1, 11);
    nix::sys::stat::mknod(&volume.join("kmsg"), kind, mode, device).unwrap();
    let run = async |name: &str, privileged: bool| {
        let mut config = node.container_config(name, &["write", "/volume/kmsg", ""]);
        config.mounts = vec![Mount::bind(&volume, "/volume")];
        config.security.privileged = privileged;
        node.outcome(&sandbox, config).await
    };
    let (code, said) = run("plain", false).await;
    assert!(code == 1 && said.contains("Operation not permitted"), "{said}");
    let (code, said) = run("privileged", true).await;
    assert_eq!(code, 0, "{said}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_are_enforced_and_an_oom_kill_is_reported() {
    let node = Node::start().await;
    let sandbox = node.sandbox("limits").await;
    let mut config = node.container_config("eater", &["allocate", "200"]);
    let limits = Resources {
        memory_limit_bytes: Some(32 << 20),
        cpu_quota: Some(50_000),
        cpu_shares: Some(102),
        pids_limit: Some(16),
        oom_score_adj: Some(1000),
        ..Resources::default()
    };
    config.resources = limits.clone();
    let id = node.run(&sandbox, config).await;
    let ended = node.ended(&id).await;
    assert_eq!(
        (ended.exit_code, ended.signal, ended.reason.as_str()),
        (137, 9, "OOMKilled"),
        "{ended:?}"
    );
    let v1 = [
        ("memory/memory.limit_in_bytes", "33554432"),
        ("cpu/cpu.shares", "102"),
        ("cpu/cpu.cfs_quota_us", "50000"),
        ("pids/pids.max", "16"),
    ];
    let v2 = [
        ("memory.max", "33554432"),
        ("memory.oom.group", "1"),
        ("cpu.weight", "17"),
        ("cpu.max", "50000 100000"),
        ("pids.max", "16"),
    ];
    let is_v1 = std::path::Path::new("/sys/fs/cgroup/memory").exists();
    let values = if is_v1 { &v1[..] } else { &v2[..] };
    for (file, expected) in values {
        let path = format!("/sys/fs/cgroup/{file}");
        let mut config = node.container_config(&file.replace('/', "-"), &["cat", &path]);
        config.resources = limits.clone();
        assert_eq!(node.output(&sandbox, config).await.trim_end(), *expected, "{file}");
    }
    let file = format!("/sys/fs/cgroup/{}", values[0].0);
    // A container cannot lift its own limit.
    let lift = node.container_config("lift", &["write", &file, "99999744"]);
    let (code, said) = node.outcome(&sandbox, lift).await;
    assert!(code == 1 && said.contains("Read-only file system"), "{said}");
    let small = node.container_config("small", &["allocate", "8"]);
    assert_eq!(node.output(&sandbox, small).await, "allocated 8 MiB\n");
    node.finish().await;
}

/// As systemd, dockerd and BuildKit do. On cgroup v2, the container's own group then takes no process.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_follows_a_container_into_a_cgroup_of_its_own() {
    let node = Node::start().await;
    let mut config = node.container_config("main", &["sleep", "600"]);
    config.security.privileged = true;
    let id = node.run(&node.sandbox("nested").await, config).await;
    let sh = async |script: &str| {
        let command = ["sh", "-c", script].map(str::to_owned);
        let output = node.runtime.exec_sync(&id, &command, support::TIMEOUT).await.unwrap();
        assert_eq!(output.exit_code, 0, "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let is_v1 = std::path::Path::new("/sys/fs/cgroup/pids").exists();
    let group = if is_v1 {
        "/sys/fs/cgroup/pids".to_owned()
    } else {
        sh("cat /proc/1/cgroup").await.trim_end().replace("0::", "/sys/fs/cgroup")
    };
    sh(&format!("mkdir {group}/init && echo 1 >{group}/init/cgroup.procs")).await;
    if !is_v1 {
        sh(&format!("echo +memory +pids >{group}/cgroup.subtree_control")).await;
    }
    let groups = sh("cat /proc/self/cgroup").await;
    assert!(groups.contains("/init\n"), "{groups}");
    assert_eq!(groups, sh("cat /proc/1/cgroup").await);
    node.finish().await;
}
