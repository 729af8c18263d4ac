//! OCI hooks, as the CDI files of GPUs have them, under libcontainer and under runc.

use std::time::Duration;

use runtime_contract::{Hook, HookStage, IdRange, Runtime};

use super::support::{Node, eventually};

/// As NVIDIA's hooks: finds the root by the state on standard input, and makes a link there.
const LINK: &str = r#"bundle=$(sed 's/.*"bundle":"\([^"]*\)".*/\1/')
root=$(sed 's/.*"root":{"path":"\([^"]*\)".*/\1/' "$bundle/config.json")
test -c "$root/dev/null" && ln -s "$TARGET" "$root/libgpu.so""#;

fn hook(stage: HookStage, script: &str) -> Hook {
    Hook {
        stage,
        path: "/bin/sh".into(),
        args: ["sh", "-c", script].map(str::to_owned).into(),
        env: vec!["TARGET=/etc/hostname".to_owned(), "PATH=/usr/bin:/bin".to_owned()],
        timeout_seconds: 60,
    }
}

async fn hooks_run_in_order(node: &Node) {
    let sandbox = node.sandbox("gpu").await;
    let log = node.path().join("hooks");
    let note = |stage: HookStage| hook(stage, &format!("echo {} >>{log:?}", stage.name()));
    let mut config = node.container_config("c", &["cat", "/libgpu.so"]);
    config.security.readonly_rootfs = true;
    config.hooks = HookStage::ALL.map(note).into();
    config.hooks.push(hook(HookStage::CreateContainer, LINK));
    config.env = vec![("OF_POD".to_owned(), "1".to_owned())];
    let is_untouched = hook(HookStage::CreateContainer, r#"test -z "$OF_POD""#);
    config.hooks.push(Hook { env: vec![], ..is_untouched });
    assert_eq!(node.output(&sandbox, config).await, "gpu\n");
    let is_complete = |text: &String| text.ends_with("poststop\n");
    let read = || async { std::fs::read_to_string(&log).ok().filter(is_complete) };
    let stages = eventually("the last hook has run", read).await;
    assert_eq!(Vec::from_iter(stages.lines()), HookStage::ALL.map(HookStage::name));

    let hanging = Hook { timeout_seconds: 1, ..hook(HookStage::CreateContainer, "exec sleep 600") };
    let loud = hook(HookStage::CreateContainer, "echo no driver $((6 * 7)) >&2; exit 3");
    for (failing, cause) in
        [(loud, "no driver 42"), (hanging, "time"), (hook(HookStage::Prestart, "exit 4"), " 4")]
    {
        let mut config = node.container_config("failing", &["exit", "0"]);
        config.hooks = vec![failing];
        let id = node.runtime.create_container(&sandbox.id, config).await.expect("a container");
        let refusal = node.runtime.start_container(&id).await.expect_err("no start");
        let refusal = refusal.to_string();
        assert!(refusal.contains("hook") && refusal.contains(cause), "{refusal}");
    }
}

async fn a_hook_finds_the_root_in_a_user_namespace(node: &Node) {
    let mut config = node.sandbox_config("users");
    config.users = Some(IdRange { first: 1 << 20 });
    let sandbox = node.runtime.run_pod_sandbox(config).await.expect("a sandbox");
    let mut config = node.container_config("users", &["sleep", "600"]);
    config.hooks = vec![hook(HookStage::CreateContainer, LINK)];
    let id = node.run(&sandbox, config).await;
    let command = ["cat", "/libgpu.so"].map(str::to_owned);
    let read = node.runtime.exec_sync(&id, &command, Duration::from_secs(60)).await;
    assert_eq!(read.expect("an exec").stdout, b"users\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_prepare_a_container_or_keep_it_from_starting() {
    let node = Node::start().await;
    hooks_run_in_order(&node).await;
    a_hook_finds_the_root_in_a_user_namespace(&node).await;
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_do_the_same_under_runc() {
    let mut node = Node::start().await;
    node.crash().await;
    node.config.handlers.0.insert(String::new(), tests::require_tool("runc"));
    node.reopen().await;
    hooks_run_in_order(&node).await;
    a_hook_finds_the_root_in_a_user_namespace(&node).await;
    node.finish().await;
}
