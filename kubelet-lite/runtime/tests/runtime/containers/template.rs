//! Shims as forks of one template.

use std::fs;
use std::path::Path;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use runtime_contract::{Runtime, Sandbox};

use super::support::{Node, eventually, processes_with};

fn shim_of(sandbox: &Sandbox) -> i32 {
    let [shim] = processes_with(&sandbox.id)[..] else { panic!("one shim is expected") };
    shim
}

/// The place of the stack, which each exec draws anew and a fork keeps.
fn layout(pid: i32) -> Option<String> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).ok()?;
    maps.lines().find(|line| line.ends_with("[stack]")).map(str::to_owned)
}

#[tokio::test(flavor = "multi_thread")]
async fn shims_share_one_template_and_do_not_depend_on_it() {
    let node = Node::start().await;
    let (first, second) = (node.sandbox("first").await, node.sandbox("second").await);
    let (shim, shared) = (shim_of(&first), layout(shim_of(&second)).expect("a stack"));
    let is_sharing = |pid: i32| layout(pid).as_ref() == Some(&shared);
    assert!(is_sharing(shim));
    let status = fs::read_to_string(format!("/proc/{shim}/status")).unwrap();
    assert!(status.contains(&format!("PPid:\t{}\n", std::process::id())), "{status}");

    let mut templates = processes_with("shim\0template").into_iter();
    let template = templates.find(|pid| is_sharing(*pid)).expect("a template");
    kill(Pid::from_raw(template), Signal::SIGKILL).unwrap();
    let has_ended = || async {
        let status = fs::read_to_string(format!("/proc/{template}/status"));
        status.ok().is_none_or(|status| status.contains("(zombie)")).then_some(())
    };
    eventually("the template ends", has_ended).await;
    let third = node.sandbox("third").await;
    for (sandbox, name) in [(&first, "old"), (&third, "new")] {
        assert_eq!(node.output(sandbox, node.container_config(name, &["print", "a"])).await, "a\n");
    }

    node.runtime.remove_pod_sandbox(&first.id).await.unwrap();
    let is_reaped = || async { (!Path::new(&format!("/proc/{shim}")).exists()).then_some(()) };
    eventually("the shim is reaped", is_reaped).await;
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_shim_keeps_its_pod() {
    /// As measured on an overloaded machine.
    const STALL: std::time::Duration = std::time::Duration::from_secs(8);
    let mut node = Node::start().await;
    let sandbox = node.sandbox("slow").await;
    let shim = Pid::from_raw(shim_of(&sandbox));
    node.crash().await;
    kill(shim, Signal::SIGSTOP).unwrap();
    let resume = async {
        tokio::time::sleep(STALL).await;
        kill(shim, Signal::SIGCONT).unwrap();
    };
    tokio::join!(node.reopen(), resume);
    assert_eq!(node.output(&sandbox, node.container_config("c", &["print", "a"])).await, "a\n");
    node.finish().await;
}
