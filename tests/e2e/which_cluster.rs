//! The choice of a cluster by the commands that act on one, and imports from an engine.

use serde_json::json;
use tests::{Content, Shell, eventually, write_oci};

/// A shell with `app.tar`, which has the image `app:dev`.
fn shell() -> Shell {
    let shell = Shell::new();
    let (path, files) =
        (shell.home().join("app.tar"), [Content { path: "f", mode: 0o644, bytes: b"" }]);
    write_oci(&path, "docker.io/library/app:dev", &json!({}), &files).expect("writable");
    shell
}

#[test]
fn commands_agree_on_the_cluster_and_destroy_none_in_doubt() {
    let shell = shell();
    shell.ok("coracle up -d --runtime none; coracle up -d --cluster dev --runtime none");
    let said = |line: &str| {
        let answer = shell.run(line);
        assert!(answer.succeeded(), "{line}: {answer:?}");
        answer.stderr
    };
    let saves = ["coracle backup backup.tar.gz", "coracle ctl snapshot save snapshot.db"];
    let others = [
        "coracle image import app.tar",
        "coracle token list -o json",
        "coracle ctl put marker 1",
        "coracle certs check-expiration",
    ];
    for line in others {
        let unnamed = said(line);
        assert!(unnamed.starts_with("using cluster dev in "), "{line}: {unnamed}");
        assert!(unnamed.contains("choose it with --cluster coracle"), "{line}: {unnamed}");
    }
    for line in saves.into_iter().chain(others) {
        for named in [
            format!("CORACLE_CLUSTER=coracle {line}"),
            format!("CORACLE_CLUSTER=dev {line} --cluster coracle"),
        ] {
            let told = said(&named);
            assert!(told.starts_with("using cluster coracle in "), "{named}: {told}");
        }
    }
    assert!(shell.ok("coracle status | sed -n 1p").ends_with(" cluster dev."));
    let other = shell.ok("coracle status coracle");
    assert!(
        other.contains(" cluster coracle.\n") && other.contains("context coracle-dev"),
        "{other}"
    );
    for line in saves {
        shell.refuses(line, "--cluster dev or --cluster coracle");
    }
    for line in ["image remove app:dev", "ctl del marker", "reset -f", "certs rotate-ca all"] {
        shell.refuses(&format!("coracle {line}"), "--cluster dev or --cluster coracle");
    }
    assert_eq!(said("ln -s coracle etcdctl; etcdctl put stock 1"), "");
    assert_eq!(shell.ok("coracle ctl get stock --print-value-only --cluster coracle"), "1");
    let listed = "KUBECONFIG=.kube/config:/var/lib/coracle/admin.kubeconfig coracle ctl get stock";
    assert_eq!(shell.ok(listed), "");
    shell.ok("coracle kubectl create configmap there --cluster coracle; kubectl --context coracle get configmap there");
    shell.refuses("coracle cluster set -- --ingress", "`coracle cluster set dev -- --ingress`");

    shell.ok("coracle ctl put marker 2 --cluster dev; coracle down coracle");
    assert_eq!(shell.ok("coracle ctl get marker --print-value-only"), "2");
    shell.refuses("coracle restore backup.tar.gz --force", "not clear");
    shell.ok("coracle rm coracle; coracle reset -f; kubectl get namespace default");
}

#[test]
fn a_terminal_is_asked_which_of_two_clusters_is_to_be_changed() {
    let shell = shell();
    shell.ok("coracle up -d --runtime none; coracle up -d --cluster dev --runtime none");
    let put = |answer: &str| {
        shell.run(&format!(
            "echo '{answer}' | script -qec 'coracle ctl put marker {answer}x' /dev/null"
        ))
    };
    assert!(put("").succeeded() && put("2").succeeded() && !put("ls").succeeded());
    for (cluster, value) in [("dev", "x"), ("coracle", "2x")] {
        let line = format!("coracle ctl get marker --print-value-only --cluster {cluster}");
        assert_eq!(shell.ok(&line), value);
    }
}

#[test]
fn kubectl_returns_to_its_former_context_and_all_commands_follow_it() {
    let shell = Shell::new();
    shell.ok("kubectl config set-cluster office --server https://127.0.0.1:1
        kubectl config set-context office --cluster office; kubectl config use-context office
        for choice in '' --cluster=dev --data-dir=other; do coracle up -d --runtime none $choice; done
        coracle kubectl create configmap mark; kubectl --kubeconfig other/admin.kubeconfig get configmap mark
        coracle ctl get --keys-only --prefix /registry/configmaps/default | grep mark");
    let after = |line: &str| shell.ok(&format!("({line}) >&2; kubectl config current-context"));
    assert_eq!(after("coracle rm dev; coracle rm --data-dir other"), "coracle");
    assert_eq!(
        after("kubectl config use-context office; coracle kubectl get --raw /version"),
        "office"
    );
    assert_eq!(after("coracle start; coracle rm"), "office");
    shell.refuses("coracle up -d --runtime none --data-dir kept; coracle rm -f", "has no cluster");
    shell.ok("coracle rm --data-dir kept");
}

#[test]
fn the_commands_for_users_take_the_kubeconfigs_that_kubectl_takes() {
    let shell = Shell::new();
    shell.ok(r#"coracle up -d --runtime hollow; kubectl run web --image coracle/hello:1
        kubectl create clusterrolebinding all --clusterrole cluster-admin --serviceaccount default:default
        printf '#!/bin/sh\necho %s\n' "'{\"status\": {\"token\": \"$(kubectl create token default)\"}}'" >plug-in
        mkdir alone tools; install plug-in tools; ln -s ../coracle alone/coracle
        export KUBECONFIG=user:.kube/config
        touch user; kubectl config set-credentials login --exec-command $PWD/tools/plug-in --exec-api-version client.authentication.k8s.io/v1beta1
        kubectl config set-context login --cluster coracle --user login; kubectl config use-context login
        kubectl config view --raw --minify >whole 2>&1"#);
    for line in [
        "KUBECONFIG=user:missing:.kube/config coracle history",
        "KUBECONFIG=user:.kube/config coracle explain pod web",
        "coracle history --kubeconfig whole --context login --as system:serviceaccount:default:default",
        "coracle explain pod web --kubeconfig <(text=$(<whole); echo \"${text/tools/$PWD/tools}\")",
        "coracle status --kubeconfig whole",
    ] {
        shell.ok(&format!("PATH=$PWD/alone; {line}"));
    }
}

#[test]
fn an_import_asks_the_engines_and_creates_no_mistyped_directory() {
    let shell = shell();
    assert_eq!(shell.ok("coracle image list -o json; ls /var/lib"), "[]");
    shell.ok(
        r#"printf '#!/bin/sh\necho no daemon >&2; exit 1\n' >docker
        printf '#!/bin/sh\ncase "$*" in "save -- app:dev") cat app.tar;; *app:dev) ;; *) exit 1;; esac\n' >podman
        chmod +x docker podman"#,
    );
    assert_eq!(shell.ok("coracle image import app:dev"), "imported docker.io/library/app:dev");
    // Podman's name for its own builds. The short name moves to the new one.
    let files = [Content { path: "new", mode: 0o644, bytes: b"" }];
    write_oci(&shell.home().join("app.tar"), "localhost/app:dev", &json!({}), &files)
        .expect("writable");
    let told = shell.ok("coracle image import app:dev");
    assert!(told.contains("docker.io/library/app:dev") && told.contains("localhost/app:dev"));
    assert_eq!(shell.ok("coracle image list | grep -c library/app:dev"), "1");
    shell.refuses("coracle image import other:dev", "docker: no daemon");

    shell.ok("coracle up -d --runtime none; coracle image list | grep app:dev");
    shell.refuses("coracle image import app.tar --data-dir typo", "does not exist");
    shell.refuses("coracle image import app.tar --cluster typo", "no cluster typo");
    shell.ok("test ! -e typo; mkdir new; coracle image import app.tar --data-dir new");
}

#[test]
fn endpoints_win_over_the_variable_of_a_cluster() {
    let shell = Shell::new().with_data_dir("data");
    let urls = "--listen-client-urls http://127.0.0.1:3379 --advertise-client-urls http://127.0.0.1:3379 \
        --listen-peer-urls http://127.0.0.1:3380";
    let store = shell.ok(&format!("coracle store --data-dir other {urls} >log 2>&1 & echo $!"));
    let put = "coracle ctl --endpoints 127.0.0.1:3379 put a b";
    eventually("the other store, beside no cluster", || shell.run(put).succeeded());
    shell.refuses(&format!("{put} --cluster-dir data"), "no cluster runs");
    shell.ok(&format!("CORACLE_DATA_DIR= CORACLE_CLUSTER=gone {put}"));
    shell.ok(&format!("coracle up -d --runtime none; {put}"));
    // The cluster still lends its certificates.
    let own = shell.ok("coracle ctl endpoint status | cut -d, -f1");
    for endpoint in [own.as_str(), own.trim_start_matches("https://")] {
        shell.ok(&format!("coracle ctl --endpoints {endpoint} get a"));
    }
    shell.ok(&format!("coracle down; {put}; kill {store}"));
}

#[test]
fn inside_run_only_arguments_reach_another_cluster() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime none; kubectl create configmap real");
    let script = r#"set -eux
        export CORACLE_DATA_DIR=/var/lib/coracle KIND_CLUSTER_NAME=coracle ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
        if coracle undo configmap/real --yes; then exit 1; fi
        for line in 'coracle down' 'coracle rm' 'coracle up -d --runtime hollow' 'coracle server' 'coracle reset -f' \
            'coracle ctl del --prefix /' 'coracle certs rotate-ca all' 'coracle cluster delete' 'kind delete cluster'; do
            $line 2>&1 | grep 'no default or variable'
        done
        coracle history configmap/real --cluster coracle | grep real"#;
    std::fs::write(shell.home().join("rehearsal"), script).expect("writable");
    shell.ok("CORACLE_CLUSTER=coracle coracle run -- sh rehearsal");
    shell.ok("kubectl get configmap real");
}
