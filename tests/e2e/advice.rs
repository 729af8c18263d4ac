//! The commands that messages advise, run as they are printed, and the refusals that come before any change.

use tests::{Shell, eventually, until};

/// Runs a command that may fail, and returns all that it prints.
fn output(shell: &Shell, line: &str) -> String {
    let answer = shell.run(line);
    answer.stdout + &answer.stderr
}

/// The first command of ours that a text has between backticks, or on a line after `$`.
fn advised(text: &str) -> Option<&str> {
    let on_lines = text.lines().filter_map(|line| Some(line.split_once("$ ")?.1));
    text.split('`').skip(1).step_by(2).chain(on_lines).find(|piece| piece.starts_with("coracle "))
}

#[test]
fn all_commands_say_the_same_of_a_stopped_cluster_and_their_advice_starts_it() {
    let shell = Shell::new().with_data_dir("a place");
    shell.ok("coracle up -d --runtime hollow; coracle down");
    let advice = format!("coracle start --data-dir '{}/a place'", shell.home().display());
    for words in [
        "status",
        "doctor",
        "history",
        "undo -n default --to 1m",
        "dashboard --no-open",
        "explain pod web",
        "ctl get a",
        "kubectl get pods",
        "token list",
        "node add",
        "crictl ps",
        "trust",
    ] {
        let text = output(&shell, &format!("coracle {words}"));
        assert!(text.contains("is stopped") && text.contains(&advice), "{words}: {text}");
    }
    for words in ["history", "ctl get a", "kubectl get pods"] {
        let text = output(&shell, &format!("unset CORACLE_DATA_DIR; coracle {words}"));
        assert!(text.contains(&format!("is stopped; `{advice}` starts it")), "{words}: {text}");
    }
    shell.ok(&format!("{advice}; coracle status"));
}

#[test]
fn the_advice_of_status_and_doctor_mends_its_own_cluster() {
    let shell = Shell::new();
    shell
        .ok("coracle up -d --cluster dev --runtime hollow --nodes 2; coracle up -d --runtime none");
    let kubectl = "coracle kubectl --cluster dev";
    let status = shell.ok("coracle status dev");
    let real_nodes = advised(&status).expect(&status);
    assert!(output(&shell, "coracle doctor --cluster dev").contains(real_nodes), "{real_nodes}");
    shell.ok(real_nodes);

    shell.ok(&format!(
        "{kubectl} create deployment web --image coracle/hello:1; {kubectl} expose deployment web --port 8080
        {kubectl} create ingress web --rule '/*=web:8080'"
    ));
    let ingress = until("the advice for the Ingress", || {
        let text = output(&shell, "coracle status dev");
        advised(&text).filter(|line| line.contains("--ingress")).map(str::to_owned).ok_or(text)
    });
    shell.ok(&ingress);
    eventually("the page", || {
        shell.run("curl -fsS http://localhost").stdout.contains("hello from web")
    });

    // Without a kubectl on PATH, the advice takes the one in the cache.
    shell.ok(&format!(
        "{kubectl} run broken --image coracle/hello:1 --command -- cat /missing; mkdir alone; ln -s ../coracle alone
        cache=.cache/coracle/kubectl/v1.{}.0; mkdir -p $cache; ln -s $PWD/kubectl $cache",
        kubernetes::MINOR
    ));
    until("the pod's log, by the advice", || {
        let text = output(&shell, "PATH=$PWD/alone; coracle status dev");
        let log = advised(&text).map(|line| output(&shell, &format!("PATH=$PWD/alone; {line}")));
        log.filter(|log| log.contains("/missing")).ok_or(text)
    });
}

#[test]
fn a_cluster_of_up_stays_one_after_a_refused_server_and_admits_no_agent() {
    let shell = Shell::new();
    shell.ok("coracle up -d");
    let created = shell.run("coracle token create");
    assert!(created.stderr.contains("`coracle agent` cannot join"), "{created:?}");
    assert_eq!(created.ok().lines().count(), 1);
    assert!(!shell.run("coracle token create --print-kubeconfig").stderr.contains("cannot join"));
    let refuses = |flags: &str, reason: &str| {
        shell.refuses(&format!("coracle server {flags}"), reason);
        let status = shell.run("coracle status").stdout;
        assert!(status.contains("stopped") && !status.contains("coracle server"), "{status}");
    };
    shell.ok("coracle down");
    refuses("--token-auth-file /missing", "/missing");
    refuses("--cluster-cidr 10.9.0.0/16", "leave out --cluster-cidr");
    refuses("--service-cluster-ip-range 10.8.0.0/16", "this cluster's Services have");
    shell.ok("coracle start; coracle node add; coracle down");
    refuses("", "has additional nodes");
}

#[test]
fn a_refused_flag_restarts_nothing() {
    let shell = Shell::new();
    shell.ok("coracle up -d; coracle up -d --cluster other --runtime none --secure-port 7443");
    let process = "cat /var/lib/coracle/lock";
    let before = shell.ok(process);
    for (flags, reason) in [
        ("--isolated --nodes 3", "has run without --isolated"),
        ("--nodes 33", "at most 32"),
        ("--node-name other", "leave out --node-name"),
        ("--kubernetes-version 1.35", "cannot go back"),
        ("--cluster-cidr 10.9.0.0/16", "leave out --cluster-cidr"),
        ("--service-cluster-ip-range 10.9.0.0/16", "this cluster's Services have"),
        ("--token-auth-file /missing", "/missing"),
        ("--container-runtime-endpoint unix:///missing", "/missing"),
        ("--secure-port 7443", "the port is in use"),
        ("--publish 7443:30080", "the port is in use"),
        ("--bind-address 203.0.113.77", "no such address"),
    ] {
        shell.refuses(&format!("coracle up -d {flags}"), reason);
        shell.refuses(&format!("coracle cluster set coracle -- {flags}"), reason);
        assert_eq!(shell.ok(process), before, "{flags}");
    }
    // More nodes, and a port that the cluster has itself.
    shell.ok("coracle up -d --nodes 3 --secure-port 6443; kubectl get node node-3");
}

#[test]
fn the_errors_of_up_lead_to_a_cluster() {
    let shell = Shell::new();
    for line in ["coracle up -d --runtime none --name dev", "coracle start --runtime none"] {
        let text = shell.run(line).err();
        shell.ok(advised(&text).expect(&text));
        shell.ok("kubectl get namespace default");
    }
    shell.ok("coracle down dev");
    let text = shell.run("coracle cluster create dev").err();
    shell.ok(advised(&text).expect(&text));
    shell.ok("coracle status dev");
}

#[test]
fn a_young_cluster_tells_its_age_and_a_moment_that_it_has() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime none; kubectl create configmap late");
    let text = shell.run("coracle undo -n default --to 10m").err();
    assert!(text.contains("has kept one for only") && !text.contains("backup"), "{text}");
    let moment = text.split('`').nth(1).expect(&text);
    shell.ok(&format!("coracle undo configmap/late {moment} --yes"));
    shell.refuses("kubectl get configmap late", "not found");
}

#[test]
fn an_interrupted_start_leaves_no_cluster() {
    let shell = Shell::new();
    // It waits for a store that is not there. With job control, the shell leaves the command its Ctrl-C.
    let script =
        "set -m; coracle up -d --cluster dev --runtime none --etcd-servers http://127.0.0.1:1 &
        until [ -s clusters/dev/data/lock ]; do sleep 0.05; done; cp clusters/dev/data/lock pid
        kill -INT $!; wait $!";
    shell.refuses(script, "interrupted");
    shell.ok("test ! -e clusters/dev; test ! -e /proc/$(head -n 1 pid)/exe");
}
