//! From an edit to a running pod: builds, the images that clusters share, and waits that end with their cause.
//!
//! The trial `builders` has real builders. Needs root.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::sync::mpsc;

use serde_json::json;
use tests::{Content, Shell, eventually, until, write_oci};

/// A shell whose cluster `dev` runs, and whose `docker` has the build `app.tar`, or fails to build without that.
fn developer(flags: &str) -> Shell {
    let shell = Shell::new();
    let docker = shell.home().join("docker");
    let script = "#!/bin/sh\necho \"$*\" >>\"$HOME/asked\"\n\
                  case $1 in build) test -e \"$HOME/app.tar\" ;; save) cat \"$HOME/app.tar\" ;; esac\n";
    std::fs::write(&docker, script).expect("writable");
    std::fs::set_permissions(&docker, PermissionsExt::from_mode(0o755)).expect("ours");
    shell.ok(&format!("echo 'FROM scratch' >Dockerfile; coracle up -d --cluster dev {flags}"));
    eventually("the account", || shell.run("kubectl get serviceaccount default").code == Some(0));
    shell
}

/// Makes `app.tar` an image `app:dev` that runs this script.
fn edit(shell: &Shell, script: &str) {
    let config =
        json!({"Entrypoint": ["/sh", "-c", script], "Env": ["PATH=/"], "StopSignal": "SIGKILL"});
    let program = |path| Content { path, mode: 0o755, bytes: container_runtime::image::HELLO };
    let files = ["sh", "sleep", "echo"].map(program);
    write_oci(&shell.home().join("app.tar"), "app:dev", &config, &files).expect("writable");
}

fn await_log(shell: &Shell, pod: &str, text: &str) {
    until(&format!("{text} from {pod}"), || {
        let log = shell.ok(&format!("kubectl logs {pod} 2>&1 || true"));
        if log == text { Ok(()) } else { Err(log) }
    });
}

fn await_state(shell: &Shell, pod: &str, part: &str) {
    let state =
        format!("kubectl get pod {pod} -o jsonpath='{{.status.containerStatuses[0].state}}'");
    eventually(&format!("{part} of {pod}"), || shell.ok(&state).contains(part));
}

#[test]
fn a_build_names_or_restarts_what_runs_an_older_one() {
    let shell = developer("--isolated");
    edit(&shell, "echo one; sleep 999");
    shell.ok("coracle image build -t app:dev .; kubectl create deployment web --image app:dev");
    await_log(&shell, "deployment/web", "one");

    edit(&shell, "echo two; sleep 999");
    let told = shell.ok("coracle image build -t app:dev . 2>&1");
    assert!(told.contains("--restart") && told.contains("deployment/web in default"), "{told}");
    shell.ok("coracle image build -t app:dev --restart .");
    assert_eq!(shell.ok("kubectl get pods -o name | wc -l"), "1");
    await_log(&shell, "deployment/web", "two");

    shell.refuses(
        "rm app.tar; coracle image build -t app:dev --restart .",
        "images are as they were",
    );
    shell.ok("kubectl run bare --image app:dev");
    await_log(&shell, "bare", "two");
    edit(&shell, "echo three; sleep 999");
    shell.refuses("coracle image build -t app:dev --restart .", "pod/bare in default");
    assert_eq!(shell.ok("grep -c '^build' asked"), shell.ok("grep -c '^rmi' asked"));

    shell.ok("coracle image build -t app .; kubectl run latest --image app");
    await_log(&shell, "latest", "three");
    let told = shell.ok("coracle image build -t localhost:1/app . 2>&1");
    assert!(told.contains("ask the registry of localhost:1/app:latest first"), "{told}");
    shell.ok("kubectl run local --image localhost:1/app");
    await_log(&shell, "local", "three");
}

#[test]
fn a_host_without_a_builder_is_told_what_the_cluster_lacks() {
    let shell = developer("");
    let build = "coracle image build -t app:dev --with cluster .";
    shell.refuses(build, "bring docker.io/moby/buildkit");
    eventually("the builder's end", || {
        shell.ok("kubectl -n kube-system get pods").matches("builder").count() == 0
    });
    shell.refuses(&format!("coracle down dev; {build} --cluster dev"), "no running cluster");
    shell.refuses(
        "coracle image build -t app:dev -f Missing --cluster dev .",
        "there is no Missing",
    );
}

/// A forgiven container is restarted without a delay once more, which the message of its next wait shows.
#[test]
fn a_mended_cause_ends_the_wait() {
    let shell = developer("");
    edit(&shell, "exit 1");
    shell
        .ok("coracle image import app.tar; kubectl create configmap settings --from-literal OK=no");
    let from_map = r#"{"spec": {"containers": [{"name": "map", "envFrom": [{"configMapRef": {"name": "settings"}}]}]}}"#;
    shell.ok(&format!(
        "kubectl run map --image app:dev --override-type strategic --overrides '{from_map}'"
    ));
    shell.ok("kubectl run image --image app:dev; kubectl run name --image app:dev");
    ["map", "image", "name"].iter().for_each(|pod| await_state(&shell, pod, "back-off 20s"));

    shell.ok(r#"kubectl patch configmap settings -p '{"data": {"OK": "yes"}}'"#);
    shell.ok("kubectl set image pod/name name=docker.io/library/app:dev");
    ["map", "name"].iter().for_each(|pod| await_state(&shell, pod, "back-off 10s"));
    edit(&shell, "exit 2");
    shell.ok("coracle image import app.tar");
    await_state(&shell, "image", "back-off 10s");
}

#[test]
fn a_recreated_cluster_finds_its_layers_and_no_pod_finds_anothers() {
    let shell = developer("--isolated");
    edit(&shell, "echo one; sleep 999");
    shell.ok("coracle image import app.tar; kubectl run app --image app:dev");
    await_log(&shell, "app", "one");
    let trees = "find clusters -name sleep -path '*/layers/*' -printf '%i %p\\n'";
    let unpacked = shell.ok(trees);
    assert!(unpacked.lines().count() == 1 && unpacked.contains("/.images/"), "{unpacked}");
    let on_node = format!(
        "coracle node exec {}",
        shell.ok("kubectl get pod app -o jsonpath={.spec.nodeName}")
    );
    assert_eq!(shell.ok(&format!("{on_node} find /run /var -name sleep -path '*/layers/*'")), "");
    let store = "$(find /proc/1/fd -lname '*coracle-images')";
    shell.refuses(&format!("{on_node} sh -c \"touch \\{store}/new\""), "Read-only");

    shell.ok("coracle backup --images saved.tar.gz; coracle rm dev");
    assert!(shell.ok("coracle image store").contains("<none>"));
    shell.ok("coracle up -d --cluster dev; coracle image import app.tar");
    assert_eq!(shell.ok(trees), unpacked);
    shell.ok("coracle rm dev; coracle image store --prune; test ! -e clusters/.images");

    shell.ok("coracle restore saved.tar.gz --cluster dev; coracle start dev");
    shell.ok("kubectl run again --image app:dev");
    await_log(&shell, "again", "one");
}

#[test]
fn a_renamed_context_stays_the_clusters_own_and_tilt_finds_it_local() {
    let shell = developer("--registry");
    let entry = "kubectl config view --minify -o jsonpath='{.clusters[0].name} {.current-context}'";
    assert_eq!(shell.ok(entry), "kind-like-coracle-dev coracle-dev");
    shell.ok("kubectl config rename-context coracle-dev mine; coracle down dev; coracle start dev");
    assert_eq!(shell.ok("kubectl config get-contexts -o name"), "mine");
    shell.ok("coracle cluster set dev --unset registry; kubectl get namespace default");
    assert_eq!(shell.ok(entry), "coracle-dev mine");
    shell.ok("coracle cluster set dev -- --registry; coracle rm dev");
    assert_eq!(shell.ok("grep -c 'dev\\|mine' .kube/config || true"), "0");
}

#[test]
fn a_file_of_kind_leads_from_a_load_to_the_page_at_its_mapped_port() {
    let shell = Shell::new();
    let nodes = json!([{"role": "control-plane", "extraPortMappings": [{"containerPort": 80, "hostPort": 3080}]}]);
    let file = json!({"kind": "Cluster", "apiVersion": "kind.x-k8s.io/v1alpha4", "nodes": nodes});
    shell.ok(&format!("echo '{file}' >kind.yaml; coracle kind create cluster --config kind.yaml"));
    shell.ok("kubectl create deployment web --image coracle/hello:1");
    shell.ok("kubectl expose deployment web --port 8080; kubectl create ingress web --rule '/*=web:8080'");
    eventually("the page", || shell.run("curl -s localhost:3080").stdout.contains("web-"));

    edit(&shell, "echo one; sleep 999");
    shell.ok("coracle kind load image-archive app.tar; kubectl run app --image app:dev");
    await_log(&shell, "app", "one");
    edit(&shell, "echo two; sleep 999");
    eventually("a word of the older build", || {
        shell.ok("coracle kind load image-archive app.tar 2>&1").contains("pod/app in default")
    });
}

/// A registry that refuses every login. Returns its address, and the lines of all requests.
fn guarded_registry() -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, (seen, lines)) = (listener.local_addr().expect("bound"), mpsc::channel());
    std::thread::spawn(move || {
        for mut client in listener.incoming().map_while(Result::ok) {
            // The greeting of TLS has no lines.
            let mut reader = BufReader::new(&client);
            let is_text = reader
                .fill_buf()
                .is_ok_and(|bytes| bytes.first().is_some_and(u8::is_ascii_uppercase));
            let head = reader.lines().take(if is_text { 100 } else { 0 }).map_while(Result::ok);
            head.take_while(|line| !line.is_empty()).for_each(|line| drop(seen.send(line)));
            let refusal = "HTTP/1.1 401 No\r\nWWW-Authenticate: Basic realm=\"r\"\r\nConnection: close\r\n\r\n";
            let _ = client.write_all(refusal.as_bytes());
        }
    });
    (address, lines)
}

#[test]
fn an_isolated_node_pulls_with_a_helpers_login_and_never_gets_it() {
    let (shell, (registry, lines)) = (developer("--isolated"), guarded_registry());
    let login = r#"{"Username": "user", "Secret": "hidden"}"#;
    let helper = shell.home().join("docker-credential-own");
    std::fs::write(&helper, format!("#!/bin/sh\necho '{login}'\n")).expect("writable");
    shell.ok(r#"chmod +x docker-credential-own; mkdir .docker; echo '{"credsStore": "own"}' >.docker/config.json"#);
    shell.ok(&format!("kubectl run private --image {registry}/private:1"));
    eventually("the login", || lines.try_iter().any(|line| line.ends_with("dXNlcjpoaWRkZW4=")));

    // The whole path is too long for a socket's address.
    let directory = shell.home().join(shell.ok("find clusters -name images.sock -printf %h"));
    let directory = std::fs::File::open(directory).expect("it is there");
    let short = format!("/proc/self/fd/{}/images.sock", directory.as_raw_fd());
    let (mut machine, mut answer) =
        (UnixStream::connect(short).expect("it listens"), String::new());
    writeln!(machine, "{}", json!({"Logins": {"image": format!("{registry}/private:1")}}))
        .expect("open");
    BufReader::new(machine).read_line(&mut answer).expect("an answer");
    assert!(answer.contains("docker-credential-own") && !answer.contains("hidden"), "{answer}");
}

#[test]
fn a_backup_has_the_builds_of_workloads_and_its_restore_loses_no_other_image() {
    let shell = developer("");
    let import = |name: &str| {
        let config = json!({"Entrypoint": [name]});
        let files = [Content { path: "name", mode: 0o644, bytes: name.as_bytes() }];
        write_oci(&shell.home().join("other.tar"), name, &config, &files).expect("writable");
        shell.ok("coracle image import other.tar");
    };
    edit(&shell, "echo saved; sleep 999");
    shell.ok(
        "coracle image import app.tar; kubectl create deployment app --image app:dev --replicas 0",
    );
    import("unused:1");
    shell.ok("coracle backup saved.tar.gz; coracle restore saved.tar.gz --data-dir copy");
    let copied = shell.ok("coracle image ls --data-dir copy");
    assert!(copied.contains("app:dev") && !copied.contains("unused:1"), "{copied}");

    edit(&shell, "echo later; sleep 999");
    shell.ok("coracle image import app.tar --cluster dev");
    for (flags, expected) in [("saved.tar.gz --force", "saved"), ("--undo", "later")] {
        shell.ok(&format!(
            "coracle down --cluster dev --now; coracle restore {flags} --cluster dev; coracle start dev"
        ));
        assert!(shell.ok("coracle image ls").contains("unused:1"), "{flags}");
        shell.ok(&format!("kubectl run {expected} --image app:dev"));
        await_log(&shell, expected, expected);
    }
}
