//! The stop of pods with their node, and their survival of a server's restart. Needs root.
//!
//! A script stands in for `systemctl`. `tests/trials/hosts` has the real one.

use serde_json::{Value, json};
use tests::Shell;

/// `start` and `stop` run the node's process, whose command is `$NODE`.
const PRELUDE: &str = r#"
    mkdir -p /run/systemd/system hooks; touch jobs hooks/order
    printf '#!/bin/sh\n[ "$1" = list-jobs ] && cat %s/jobs\n' "$HOME" >systemctl; chmod +x systemctl
    unset CORACLE_GRACE_PERIOD
    export KUBECONFIG=$HOME/data/admin.kubeconfig
    within() { local -; set +x; for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done; "$@"; }
    start() { : >node.log; $NODE >node.log 2>&1 </dev/null & pid=$!; within grep -E '^ready in|is registered' node.log; }
    stop() { kill $pid; wait $pid; }
    has() { [ "$(kubectl get pod $1 -o jsonpath="$2")" = "$3" ]; }
    finish() {
        local code=$?
        [ $code = 0 ] || tail -n 30 ./*.log hooks/order >&2
        set +e; kill -9 $(jobs -p); wait
        for directory in data agent; do coracle clean --now --data-dir $directory; done >/dev/null 2>&1
        exit $code
    }
    trap finish EXIT
    set -x
"#;

/// Its preStop hook appends its name to `hooks/order` after `seconds`.
fn container(name: &str, seconds: u32) -> Value {
    let hook = format!("sleep {seconds}; echo {name} >>/hooks/order");
    json!({
        "name": name, "image": "coracle/hello:1", "command": ["/hello", "pause"],
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", hook]}}},
        "volumeMounts": [{"name": "hooks", "mountPath": "/hooks"}, {"name": "own", "mountPath": "/own"}],
    })
}

fn pods(shell: &Shell) -> Value {
    let pod = |name: &str, mut spec: Value| {
        let hooks = json!({"name": "hooks", "hostPath": {"path": shell.home().join("hooks")}});
        spec["volumes"] = json!([hooks, {"name": "own", "emptyDir": {}}]);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    };
    let mut sidecar = container("sidecar", 0);
    sidecar["restartPolicy"] = "Always".into();
    json!({"apiVersion": "v1", "kind": "List", "items": [
        pod("app", json!({"containers": [container("app", 3)], "initContainers": [sidecar]})),
        pod("task", json!({"containers": [container("task", 0)], "restartPolicy": "Never"})),
        pod("driver", json!({"containers": [container("driver", 0)], "priorityClassName": "system-node-critical"})),
    ]})
}

/// `setup` sets `$NODE`. `last_stop` ends the pods, and `boot` leads up to the next start.
fn halts_in_order(setup: &str, last_stop: &str, boot: &str) {
    let shell = Shell::new();
    std::fs::write(shell.home().join("pods.json"), pods(&shell).to_string()).expect("written");
    shell.ok(&format!(
        r#"{PRELUDE}
        {setup}
        start
        within kubectl get serviceaccount default
        kubectl create -f pods.json
        kubectl wait pods --all --for condition=Ready --timeout 120s
        kubectl exec app -c app -- /hello write /own/kept yes
        {last_stop}
        test "$(grep -v task hooks/order | xargs)" = "app sidecar driver"
        grep task hooks/order
        test -z "$(grep -al "shim.$HOME/[da]" /proc/[0-9]*/cmdline 2>/dev/null)"
        {boot}
        start
        within has task '{{.status.phase}} {{.status.reason}}' 'Failed Terminated'
        within has app '{{.status.containerStatuses[0].restartCount}} {{.status.containerStatuses[0].ready}}' '1 true'
        kubectl exec app -c app -- cat /own/kept"#
    ));
}

const RESTART_THEN_SHUTDOWN: &str = "
    stop; start
    within kubectl exec app -c app -- /hello id
    test ! -s hooks/order
    has app '{.status.containerStatuses[0].restartCount}' 0
    echo '7 shutdown.target start waiting' >jobs; stop";

#[test]
fn a_server_stops_its_pods_in_order_at_a_shutdown_alone() {
    halts_in_order("NODE='coracle server --data-dir data'", RESTART_THEN_SHUTDOWN, "");
}

const AGENT: &str = r#"
    serve() {
        coracle server --data-dir data --runtime none --node-name s >server.log 2>&1 </dev/null & server=$!
        within grep '^ready in' server.log
    }
    serve
    NODE="coracle agent --data-dir agent --server https://127.0.0.1:6443 --token-file data/agent-token --port 0""#;

#[test]
fn an_agent_stops_its_pods_in_order_at_a_shutdown_alone() {
    halts_in_order(AGENT, RESTART_THEN_SHUTDOWN, "");
}

#[test]
fn a_task_fails_also_if_the_server_has_gone_down_first() {
    let last_stop = "echo '7 shutdown.target start waiting' >jobs; kill $server; wait $server; rm server.log; stop";
    halts_in_order(AGENT, last_stop, "serve");
}

const UP: &str = "NODE='coracle up --data-dir data'";

#[test]
fn up_stops_its_pods_in_order_at_a_signal() {
    halts_in_order(UP, "stop", "");
}

#[test]
fn down_stops_the_pods_of_an_agent_in_order() {
    halts_in_order(AGENT, "coracle down --data-dir agent; wait $pid", "");
}

#[test]
fn down_stops_the_pods_of_a_killed_process_in_order() {
    halts_in_order(UP, "kill -9 $pid; wait $pid || true; coracle down --data-dir data", "");
}

/// `steps` hurry the stop of a task on the last of so many nodes, and start that node again. Without the hurry, the stop
/// would outlast the test.
fn hurried_task_fails(nodes: u32, steps: &str) {
    let spec = json!({"nodeName": format!("node-{nodes}"), "terminationGracePeriodSeconds": 3600});
    let overrides = json!({"spec": spec});
    Shell::new().ok(&format!(
        r#"{PRELUDE}
        export CORACLE_DATA_DIR=$HOME/data CORACLE_GRACE_PERIOD=3600
        NODE='coracle up --nodes {nodes} --runtime containers --node-name node-1'
        waits() {{ within grep 'waiting up to 3600 s for pods to stop: default/task' $1; }}
        start
        within kubectl get serviceaccount default
        kubectl run task --image coracle/hello:1 --restart Never --overrides '{overrides}' -- sleep 3600 --ignore-term
        kubectl wait pod task --for condition=Ready --timeout 120s
        {steps}
        within has task '{{.status.phase}} {{.status.reason}}' 'Failed Terminated'"#
    ));
}

#[test]
fn a_second_signal_hurries_a_stop() {
    hurried_task_fails(1, "kill $pid; waits node.log; stop; rm node.log; start");
}

#[test]
fn a_second_down_hurries_the_first() {
    let steps = "coracle down 2>stop.log & first=$!; waits stop.log
        coracle down --now; wait $first; wait $pid; rm node.log; start";
    hurried_task_fails(1, steps);
}

/// Kills `command` while it waits for the task that a killed cluster has left.
fn killed_command_releases_the_directory(command: &str) {
    let steps = format!(
        "coracle backup --volumes saved.tar.gz; kill -9 $pid; wait $pid || true
        coracle {command} 2>stop.log & first=$!; waits stop.log; kill -9 $first; wait $first || true
        within flock --nonblock data/lock true
        coracle down --now; rm node.log; start"
    );
    hurried_task_fails(1, &steps);
}

#[test]
fn a_killed_down_releases_the_directory() {
    killed_command_releases_the_directory("down");
}

#[test]
fn a_killed_restore_releases_the_directory() {
    killed_command_releases_the_directory("restore saved.tar.gz --force");
}

#[test]
fn a_second_node_stop_hurries_the_first() {
    let steps = "coracle node stop node-2 2>stop.log & first=$!; waits stop.log
        coracle node stop 2 --now; wait $first; coracle node start 2";
    hurried_task_fails(2, steps);
}

#[test]
fn a_task_whose_start_only_the_node_knows_does_not_run_again() {
    let steps = r#"coracle node stop 2 --now
        kubectl patch pod task --subresource status -p '{"status": {"phase": "Pending", "containerStatuses": null}}'
        coracle node start 2"#;
    hurried_task_fails(2, steps);
}
