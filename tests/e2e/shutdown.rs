//! The stop of a service's pods at a shutdown, and their survival of any other stop. Needs root.
//!
//! A script stands in for `systemctl`. `tests/trials/hosts` has the real one.

use serde_json::{Value, json};
use tests::Shell;

/// `start` and `stop` run the node's process, whose command is `$NODE`.
const PRELUDE: &str = r#"
    mkdir -p /run/systemd/system hooks; touch jobs hooks/order
    printf '#!/bin/sh\n[ "$1" = list-jobs ] && cat %s/jobs\n' "$HOME" >systemctl; chmod +x systemctl
    export KUBECONFIG=$HOME/data/admin.kubeconfig
    within() { local -; set +x; for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done; "$@"; }
    start() { $NODE >node.log 2>&1 </dev/null & pid=$!; within grep -E '^ready in|is registered' node.log; }
    stop() { kill $pid; wait $pid; }
    has() { [ "$(kubectl get pod $1 -o jsonpath="$2")" = "$3" ]; }
    finish() {
        local code=$?
        [ $code = 0 ] || tail -n 30 ./*.log hooks/order >&2
        set +e; kill $(jobs -p); wait
        for directory in data agent; do coracle clean --data-dir $directory; done >/dev/null 2>&1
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

/// `setup` sets `$NODE`. `last_stop` leads up to the stop that ends the pods, and `boot` to the next start.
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
        stop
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
    echo '7 shutdown.target start waiting' >jobs";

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
    let last_stop =
        "echo '7 shutdown.target start waiting' >jobs; kill $server; wait $server; rm server.log";
    halts_in_order(AGENT, last_stop, "serve");
}

#[test]
fn up_as_a_service_stops_its_pods_in_order_at_any_stop() {
    halts_in_order("NODE='env NOTIFY_SOCKET=/run/none coracle up --data-dir data'", "", "");
}
