//! Pods and containers from start to removal, and commands in them.

use std::time::Duration;

use runtime_contract::{ContainerConfig, ContainerState, Error, Mount, Runtime, SandboxState};

use super::support::{self, Node, eventually, get, text_of};

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_answers_at_its_address_and_leaves_nothing() {
    let node = Node::start().await;
    let sandbox = node.sandbox("web-0").await;
    assert_eq!(sandbox.state, SandboxState::Ready);
    let id = node.run(&sandbox, node.container_config("web", &[])).await;
    let running = node.container(&id).await;
    assert_eq!(running.state, ContainerState::Running);
    assert!(running.started_at > 0 && running.image_ref.contains("sha256:"));

    let address = format!("{}:8080", sandbox.ips[0]);
    let answer = eventually("the pod answers", || async { get(&address).await.ok() }).await;
    assert!(answer.starts_with("HTTP/1.1 200 OK"), "{answer}");
    assert!(answer.ends_with(&format!("hello from web-0 at {}\n", sandbox.ips[0])), "{answer}");
    let log = eventually("the request is logged", || async {
        let log = text_of(&running.log_path);
        log.contains("GET / 200").then_some(log)
    })
    .await;
    assert!(log.starts_with("web-0 listens on port 8080\n"), "{log}");

    node.runtime.stop_container(&id, 30).await.unwrap();
    let ended = node.container(&id).await;
    assert_eq!((ended.state, ended.exit_code), (ContainerState::Exited, 0));
    assert_eq!(ended.reason, "Completed");
    assert!(ended.finished_at >= ended.started_at);
    node.runtime.remove_container(&id).await.unwrap();
    assert!(node.runtime.list_containers(None).await.unwrap().is_empty());

    node.runtime.stop_pod_sandbox(&sandbox.id).await.unwrap();
    node.runtime.stop_pod_sandbox(&sandbox.id).await.unwrap();
    let stopped = node.runtime.list_pod_sandboxes().await.unwrap();
    assert_eq!(stopped[0].state, SandboxState::NotReady);
    node.runtime.remove_pod_sandbox(&sandbox.id).await.unwrap();
    node.runtime.remove_pod_sandbox(&sandbox.id).await.unwrap();
    assert!(node.runtime.list_pod_sandboxes().await.unwrap().is_empty());
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exits_have_a_code_and_a_reason() {
    let node = Node::start().await;
    let sandbox = node.sandbox("ends").await;
    for (args, code, signal, reason) in [
        (vec!["exit", "0"], 0, 0, "Completed"),
        (vec!["exit", "3"], 3, 0, "Error"),
        (vec!["complain", "oh no"], 0, 0, "Completed"),
        (vec!["dance"], 2, 0, "Error"),
    ] {
        let id = node.run(&sandbox, node.container_config(args[0], &args)).await;
        let ended = node.ended(&id).await;
        let found = (ended.exit_code, ended.signal, ended.reason.as_str());
        assert_eq!(found, (code, signal, reason), "{args:?}");
    }
    let mut terminal = node.container_config("terminal", &["print", "to a terminal"]);
    terminal.tty = true;
    assert_eq!(node.output(&sandbox, terminal.clone()).await, "to a terminal\n");
    // It is the container's own, the user's, the controlling one and the console.
    terminal.security.run_as_user = Some(1000);
    for (name, args, expected) in [
        ("own", ["list", "/dev/pts", ""], "0\nptmx\n"),
        ("tty", ["write", "/dev/tty", "controlling"], "controlling"),
        ("pts", ["write", "/dev/pts/0", "by name"], "by name"),
        ("console", ["write", "/dev/console", "console"], "console"),
    ] {
        let args = args.iter().filter(|arg| !arg.is_empty()).map(ToString::to_string).collect();
        let log_path = node.path().join("logs").join(format!("{name}.log"));
        let config = ContainerConfig { name: name.into(), args, log_path, ..terminal.clone() };
        assert_eq!(node.output(&sandbox, config).await, expected, "{name}");
    }
    let log = std::fs::read_to_string(node.path().join("logs/complain.log")).unwrap();
    assert!(log.ends_with(" stderr F oh no\n"), "{log}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_program_is_named() {
    let node = Node::start().await;
    let sandbox = node.sandbox("missing").await;
    let mut config = node.container_config("main", &[]);
    config.command = vec!["foo".to_owned()];
    let id = node.runtime.create_container(&sandbox.id, config).await.unwrap();
    let error = node.runtime.start_container(&id).await.unwrap_err().to_string();
    let reason = "exec: \"foo\": executable file not found in $PATH";
    assert_eq!(error, format!("start container: {reason}"));
    let failed = node.container(&id).await;
    assert_eq!(
        (failed.state, failed.exit_code, failed.reason.as_str(), failed.message.as_str()),
        (ContainerState::Exited, 128, "StartError", reason)
    );
    // A file that is no program fails at the very exec.
    let mut config = node.container_config("text", &[]);
    config.command = vec!["/proc/self/mounts".to_owned()];
    let id = node.runtime.create_container(&sandbox.id, config).await.unwrap();
    let error = node.runtime.start_container(&id).await.unwrap_err().to_string();
    assert!(error.contains("permission denied"), "{error}");
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_container_is_refused_at_its_creation() {
    let node = Node::start().await;
    let sandbox = node.sandbox("wrong").await;
    let create = async |change: &dyn Fn(&mut ContainerConfig)| {
        let mut config = node.container_config("main", &[]);
        change(&mut config);
        node.runtime.create_container(&sandbox.id, config).await.unwrap_err().to_string()
    };
    assert_eq!(
        create(&|config| config.image = "no/such:image".into()).await,
        "image \"no/such:image\" is not present"
    );
    let name = create(&|config| config.image = "Not A Name".into()).await;
    assert!(name.starts_with("invalid image name \"Not A Name\""), "{name}");
    assert_eq!(
        create(&|config| config.security.run_as_non_root = true).await,
        "create container: container has runAsNonRoot and image will run as root"
    );
    assert_eq!(
        create(&|config| config.security.add_capabilities = vec!["FLY".into()]).await,
        "create container: unknown capability \"FLY\""
    );
    assert!(node.runtime.list_containers(None).await.unwrap().is_empty());
    let mut config = node.sandbox_config("sysctl");
    config.sysctls.insert("vm.swappiness".into(), "0".into());
    assert_eq!(
        node.runtime.run_pod_sandbox(config).await.unwrap_err().to_string(),
        "create pod sandbox: sysctl \"vm.swappiness\" is not namespaced: it would change the node"
    );
    let unknown = node.runtime.create_container("none", ContainerConfig::default()).await;
    assert!(matches!(unknown, Err(Error::SandboxNotFound { .. })));
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_ignores_the_signal_is_killed_after_its_grace() {
    let node = Node::start().await;
    let sandbox = node.sandbox("stubborn").await;
    let config = node.container_config("main", &["sleep", "600", "--ignore-term"]);
    let id = node.run(&sandbox, config).await;
    // Signals sent before the program has set its handlers would kill it.
    eventually("the program runs", || async {
        let pids = support::processes_with("--ignore-term");
        let caught = |pid: &i32| -> Option<()> {
            let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
            let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
            let mask = u64::from_str_radix(ignored.trim(), 16).ok()?;
            (mask & (1 << 14) != 0).then_some(())
        };
        pids.iter().find_map(caught)
    })
    .await;
    let begun = std::time::Instant::now();
    node.runtime.stop_container(&id, 1).await.unwrap();
    assert!(begun.elapsed().as_secs_f64() >= 1.0, "it was given its grace");
    let ended = node.container(&id).await;
    assert_eq!((ended.exit_code, ended.signal, ended.reason.as_str()), (137, 9, "Error"));
    node.runtime.stop_container(&id, 1).await.unwrap();
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn namespaces_are_shared_as_requested() {
    let node = Node::start().await;
    let first_process = ["cat", "/proc/1/cmdline"];
    let mut config = node.sandbox_config("shared");
    config.share_process_namespace = true;
    let shared = node.runtime.run_pod_sandbox(config).await.unwrap();
    let seen = node.output(&shared, node.container_config("shared", &first_process)).await;
    assert_eq!(seen, "/hello\0pause\0");
    let own = node.sandbox("own").await;
    let seen = node.output(&own, node.container_config("own", &first_process)).await;
    assert_eq!(seen, "/hello\0cat\0/proc/1/cmdline\0");

    let mut config = node.sandbox_config("on-host");
    config.host_network = true;
    config.host_pid = true;
    config.host_ipc = true;
    config.hostname = String::new();
    let host = node.runtime.run_pod_sandbox(config).await.unwrap();
    assert!(host.ips.is_empty());
    let routes = ["cat", "/proc/net/dev"];
    let seen = node.output(&host, node.container_config("host-net", &routes)).await;
    assert!(seen.contains(&node.names().bridge()), "the host's interfaces are seen: {seen}");
    let seen = node.output(&own, node.container_config("own-net", &routes)).await;
    assert!(!seen.contains(&node.names().bridge()) && seen.contains("eth0"), "{seen}");
    let hostname = ["cat", "/proc/sys/kernel/hostname"];
    let seen = node.output(&host, node.container_config("host-name", &hostname)).await;
    assert_eq!(seen, std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap());
    let seen = node.output(&host, node.container_config("host-pid", &first_process)).await;
    assert_eq!(seen.as_bytes(), std::fs::read("/proc/1/cmdline").unwrap());

    // Processes that outlive the first of a container that shares PIDs go with it.
    let id = node.run(&shared, node.container_config("last", &["sleep", "600"])).await;
    node.runtime.stop_container(&id, 10).await.unwrap();
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_run_in_a_running_container() {
    let node = Node::start().await;
    let sandbox = node.sandbox("exec").await;
    let id = node.run(&sandbox, node.container_config("main", &["sleep", "600"])).await;
    let exec = async |words: &[&str], seconds: u64| {
        let words: Vec<String> = words.iter().map(ToString::to_string).collect();
        node.runtime.exec_sync(&id, &words, Duration::from_secs(seconds)).await
    };
    let printed = exec(&["/hello", "print", "beside"], 30).await.unwrap();
    assert_eq!((printed.exit_code, &printed.stdout[..]), (0, &b"beside\n"[..]));
    let failed = exec(&["hello", "complain", "so"], 30).await.unwrap();
    assert_eq!((failed.exit_code, &failed.stderr[..]), (0, &b"so\n"[..]));
    assert_eq!(exec(&["hello", "exit", "7"], 30).await.unwrap().exit_code, 7);
    let first = exec(&["hello", "cat", "/proc/1/cmdline"], 30).await.unwrap();
    assert_eq!(first.stdout, b"/hello\x00sleep\x00600\x00");
    let missing = exec(&["nothing"], 30).await.unwrap();
    assert_eq!(missing.exit_code, 126, "{missing:?}");
    let slow = exec(&["hello", "sleep", "600"], 1).await.unwrap_err().to_string();
    assert!(slow.contains("timed out"), "{slow}");
    node.runtime.stop_container(&id, 10).await.unwrap();
    assert!(exec(&["hello", "print"], 5).await.is_err());
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn environment_mounts_and_working_directory_are_the_pods() {
    let node = Node::start().await;
    let sandbox = node.sandbox("env-0").await;
    let mut config = node.container_config("env", &["env"]);
    config.env = vec![("B".into(), "2".into()), ("A".into(), "a=b c".into())];
    let env = node.output(&sandbox, config).await;
    assert_eq!(env, "PATH=/bin:/\nHOSTNAME=env-0\nHOME=/\nB=2\nA=a=b c\n");

    let volume = node.path().join("volume");
    std::fs::create_dir(&volume).unwrap();
    std::fs::write(volume.join("in"), "from the host").unwrap();
    let mount = |readonly| Mount { readonly, ..Mount::bind(&volume, "/data/deep") };
    let mut config = node.container_config("read", &["cat", "/data/deep/in"]);
    config.mounts = vec![mount(true)];
    assert_eq!(node.output(&sandbox, config).await, "from the host");

    let mut config = node.container_config("write", &["write", "out", "from the pod"]);
    config.mounts = vec![mount(false)];
    config.working_dir = "/data/deep".into();
    node.output(&sandbox, config).await;
    assert_eq!(std::fs::read_to_string(volume.join("out")).unwrap(), "from the pod");

    let mut config = node.container_config("refused", &["write", "/data/deep/no", "x"]);
    config.mounts = vec![mount(true)];
    let id = node.run(&sandbox, config).await;
    assert_eq!(node.ended(&id).await.exit_code, 1);
    assert!(!volume.join("no").exists());

    let mut config = node.container_config("directory", &["write", "here", "x"]);
    config.working_dir = "/made/for/it".into();
    node.output(&sandbox, config).await;

    let resolv_conf = node.container_config("dns", &["cat", "/etc/resolv.conf"]);
    let host = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    assert_eq!(node.output(&sandbox, resolv_conf).await.trim_end(), host.trim_end());
    node.finish().await;
}
