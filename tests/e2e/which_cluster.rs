//! The choice of a cluster by the commands that act on one, and imports from an engine.

use serde_json::json;
use tests::{Content, Shell, write_oci};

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
    for line in [
        "coracle backup backup.tar.gz",
        "coracle image import app.tar",
        "coracle token list -o json",
        "coracle ctl put marker 1",
        "coracle certs check-expiration",
    ] {
        let unnamed = said(line);
        assert!(unnamed.starts_with("using cluster coracle in "), "{line}: {unnamed}");
        assert!(unnamed.contains("choose it with --cluster dev"), "{line}: {unnamed}");
        for named in [
            format!("CORACLE_CLUSTER=dev {line}"),
            format!("CORACLE_DATA_DIR=/var/lib/coracle {line} --cluster dev"),
        ] {
            let told = said(&named);
            assert!(told.starts_with("using cluster dev in "), "{named}: {told}");
        }
    }
    for line in ["image remove app:dev", "ctl del marker", "reset -f", "certs rotate-ca all"] {
        shell.refuses(&format!("coracle {line}"), "--cluster coracle or --cluster dev");
    }
    assert_eq!(said("ln -s coracle etcdctl; etcdctl get marker"), "");

    shell.ok("coracle ctl put marker 2 --cluster dev; coracle down coracle");
    assert_eq!(shell.ok("coracle ctl get marker --print-value-only"), "2");
    shell.refuses("coracle restore backup.tar.gz --force", "not clear");
    shell.ok("coracle rm coracle; coracle reset -f; kubectl get namespace default");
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
fn inside_run_only_arguments_reach_another_cluster() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime none; kubectl create configmap real");
    let script = r#"set -eux
        export CORACLE_DATA_DIR=/var/lib/coracle KIND_CLUSTER_NAME=coracle ETCDCTL_ENDPOINTS=127.0.0.1:2379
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
