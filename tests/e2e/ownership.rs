//! Commands that destroy or overwrite take only what is the cluster's.

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use tests::{Shell, eventually, leftovers, shims, tag};

const UP: &str = "coracle up -d --runtime none";
const SUDO: &str = "chmod 755 .; install -d -o 65534 -g 65534 user
    export SUDO_UID=65534 SUDO_GID=65534 SUDO_HOME=$HOME/user";
const CONTEXTS: &str = "kubectl config get-contexts -o name";
/// Files of a project, many with names like the cluster's.
const MARKERS: &str = ".git/HEAD app.yaml config/app.yaml backup/monday.tar.gz backup/snapshot_mine.db \
    audit/report.log registry/values.yaml upgrade/notes volumes/pvc-mine/file logs/today pods/web.yaml \
    kubelet.yaml links/one temporary/file replaced-parts/list .new-idea store.old/file kubelet/seccomp/own.json kubelet/own.yaml \
    pki/registry.crt pki/coracle.yaml pki/ca.key.bak pki/etcd/client.crt";
/// Texts that some reader of YAML takes for something else.
const WORDS: &str =
    "12e4567,1e3,007,0o17,0x1f,0b1,1_000,1:30,2001-01-01,y,no,nO,tRue,nULL,~,inf,.iNf,nan,ü,a: b";

/// The commands that create and destroy a cluster, and its data directory.
const COMMANDS: [(&str, &str, &str); 7] = [
    ("$UP --data-dir project", "coracle rm --data-dir project", "project"),
    (
        "$UP --cluster dev",
        "coracle cluster backup dev; coracle cluster delete dev",
        "clusters/dev/data",
    ),
    ("kind create cluster", "kind delete cluster", "clusters/kind/data"),
    ("$UP", "coracle reset -f; coracle reset -f", "/var/lib/coracle"),
    ("$UP", "coracle down; coracle clean --data-dir", "/var/lib/coracle"),
    (
        "$UP; coracle backup all.tar.gz",
        "coracle down; coracle restore all.tar.gz --force",
        "/var/lib/coracle",
    ),
    ("$UP; coracle install --root root up", "coracle uninstall --root root", "/var/lib/coracle"),
];

/// Makes the context `office`, whose cluster and user are called `name`. Returns a command that shows it.
fn foreign_login(shell: &Shell, name: &str) -> &'static str {
    shell.ok(&format!(
        "kubectl config set-cluster {name} --server https://127.0.0.1:1
        kubectl config set-credentials {name} --exec-command true --exec-arg '{WORDS}' \
            --exec-api-version client.authentication.k8s.io/v1beta1
        kubectl config set-context office --cluster {name} --user {name} --namespace 12e4567
        chmod 600 .kube/config; chown 1:2 .kube/config"
    ));
    "kubectl config view --raw --minify --context office; stat -c '%a %u %g' .kube/config"
}

#[test]
fn markers_and_a_foreign_login_survive_each_destroying_command() {
    let seed = std::env::var("CORACLE_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut random = StdRng::seed_from_u64(seed);
    for (create, destroy, directory) in COMMANDS {
        let name = match directory {
            "clusters/dev/data" => "coracle-dev",
            "clusters/kind/data" => "kind-kind",
            _ => "coracle",
        };
        let mut markers =
            Vec::from_iter(MARKERS.split(' ').map(|name| format!("{directory}/{name}")));
        markers.extend(["notes", "backup/notes"].map(|name| format!("{directory}/../{name}")));
        markers.shuffle(&mut random);
        let markers = markers[..markers.len() * 2 / 3].join(" ");
        let trial = || {
            let shell = Shell::new();
            let show_login = foreign_login(&shell, name);
            let login = shell.ok(show_login);
            shell.ok(&format!(
                "UP='{UP}'; {create}; kubectl get namespace default
                for file in {markers} outside/file; do mkdir -p $(dirname $file); echo $file >$file; done
                ln -s $HOME/outside {directory}/store.unjoined"
            ));
            let show_markers = format!("cat {markers} outside/file");
            let before = shell.ok(&show_markers);
            for command in [destroy, "coracle rm --all"] {
                shell.ok(command);
                assert_eq!(shell.ok(&show_markers), before, "CORACLE_SEED={seed}: {destroy}");
                assert_eq!(shell.ok(show_login), login, "CORACLE_SEED={seed}: {destroy}");
            }
            assert_eq!(shell.ok(CONTEXTS), "office", "CORACLE_SEED={seed}: {destroy}");
            let left = shell.ok(&format!("find {directory} ! -type d"));
            assert!(
                left.lines().all(|file| markers.split(' ').any(|marker| marker == file)),
                "CORACLE_SEED={seed}: {left}"
            );
        };
        // A shell changes the namespaces of its thread.
        std::thread::scope(|scope| drop(scope.spawn(trial)));
    }
}

fn run_pod(shell: &Shell, flags: &str) {
    shell.ok(&format!("kubectl run web --image coracle/hello:1 {flags}"));
    eventually("the pod", || {
        shell.ok("kubectl get pod web -o jsonpath={.status.phase}") == "Running"
    });
}

/// An entry that the table of the layout lacks would stay.
#[test]
fn the_layout_knows_every_entry_of_a_cluster() {
    // All tests share the records of pod networks, so these need a path of their own.
    let shell = Shell::new().with_data_dir("lib/data");
    shell.ok("echo secret,ann,1 >tokens; coracle up -d --registry --ingress --token-auth-file tokens; coracle node add");
    shell.ok("echo '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}' | sed '1i ---' | kubectl create -f -");
    run_pod(
        &shell,
        r#"--overrides '{"spec": {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}}'"#,
    );
    shell.ok("coracle backup all.tar.gz --volumes; coracle down");
    shell.ok(
        "coracle restore all.tar.gz --force; coracle up -d --hardened; touch lib/data/.new-1-0",
    );
    assert_eq!(shell.ok("coracle rm >&2; find lib -mindepth 1"), "");
}

#[test]
fn a_kubeconfig_that_gets_a_key_is_closed_to_other_users() {
    let shell = Shell::new();
    shell.ok("umask 022; mkdir .kube; touch .kube/config exported");
    let mode = |file: &str| shell.ok(&format!("stat -c %a {file}"));
    shell.ok("kind create cluster");
    assert_eq!(mode(".kube/config"), "600");
    // As an earlier release has left it.
    shell.ok("chmod 644 .kube/config; coracle up -d --cluster kind");
    assert_eq!(mode(".kube/config"), "600");
    shell.ok("kind export kubeconfig --kubeconfig exported");
    assert_eq!(mode("exported"), "600");
    for command in [
        "kind get kubeconfig",
        "certs kubeconfig user --client-name jane --data-dir clusters/kind/data",
        "token create --print-kubeconfig --kubeconfig clusters/kind/data/admin.kubeconfig",
    ] {
        shell.ok(&format!("umask 022; rm -f printed; coracle {command} >printed"));
        assert_eq!(mode("printed"), "600", "{command}");
    }
    shell.ok("chmod 644 .kube/config; kind delete cluster");
    assert_eq!(mode(".kube/config"), "644");
}

#[test]
fn a_refusal_changes_nothing() {
    let shell = Shell::new();
    shell.ok(&format!(
        "{UP} --cluster dev; mkdir disk work; echo mine | tee disk/pvc-1-2-3-4-5 work/lock"
    ));
    for place in ["clusters/dev/backup", "clusters/dev/data/volumes"] {
        shell.ok(&format!("mkdir -p {place}; mount --bind disk {place}"));
        for command in ["rm dev", "cluster delete dev", "reset -f --cluster dev"] {
            shell.refuses(&format!("coracle {command}"), "unmount");
        }
        shell.ok(&format!("umount {place}; kubectl get namespace default"));
    }
    shell.refuses(&format!("{UP} --data-dir work"), "lock");
    shell.refuses(&format!("echo A4 >work/format; {UP} --data-dir work"), "--data-dir");
    shell.refuses(&format!("cp .kube/config before; chmod 400 .kube/config; {UP}"), "read-only");
    assert_eq!(
        shell.ok("cmp before .kube/config; cat disk/* work/lock; ls /var/lib"),
        "mine\nmine"
    );
}

#[test]
fn an_interrupted_removal_is_repeated_and_keeps_input_files() {
    let shell = Shell::new();
    let tokens = "/var/lib/coracle/pki/tokens.csv";
    shell.ok(&format!("{UP}; echo secret,ann,1 >{tokens}; {UP} --token-auth-file {tokens}"));
    // Without these capabilities, root cannot enter the directory.
    shell.ok("coracle down; mkdir -m 0 /var/lib/coracle/store/closed");
    shell.refuses(
        "setpriv --bounding-set -dac_override,-dac_read_search coracle rm",
        "cannot remove",
    );
    shell.refuses("coracle up -d", "interrupted");
    let former = "/var/lib/coracle/replaced-1-2-3";
    shell.ok(&format!(
        "install -D {tokens} {former}/pki/tokens.csv; ln -s $HOME /var/lib/coracle/volumes"
    ));
    assert!(shell.ok("rm -f /var/lib/coracle/*.json; coracle rm 2>&1").contains(tokens));
    shell.ok(&format!("cmp {tokens} {former}/pki/tokens.csv; rm -r {former}"));
    assert_eq!(shell.ok("find /var/lib -type f"), tokens);
    shell.ok(&format!("{UP} --token-auth-file {tokens}; touch /var/lib/coracle/notes; coracle rm"));
    shell.refuses(UP, "\"notes\"; move that away");
}

#[test]
fn a_copy_leaves_the_original_alone_and_a_moved_directory_cleans_up() {
    let shell = Shell::new();
    let sudo = |line: &str| shell.ok(&format!("{SUDO}; {line}"));
    // The two paths give the same usual names.
    sudo(
        "coracle up -d --data-dir a/b-c; coracle down --data-dir a/b-c; cp -a a/b-c spare; mkdir a-b",
    );
    sudo("coracle up -d --data-dir a/b-c");
    run_pod(&shell, "");
    let original = shell.home().join("a/b-c");
    let tag = tag(&original).expect("it has a pod network");
    let show = "cat .kube/config user/.kube/* | grep -v current-context | sha256sum";
    let before = shell.ok(show);
    for first in
        [":", "kill -9 $(cat a/b-c/lock); flock a/b-c/lock true", "coracle up -d --runtime none"]
    {
        sudo(&format!(
            "export CORACLE_DATA_DIR=a-b/c; cp -a spare a-b/c; {first}; coracle down; coracle rm"
        ));
        assert_eq!((shims(&original).len(), shell.ok(show)), (1, before.clone()), "{first}");
    }
    shell.ok("mv a/b-c moved; coracle rm --data-dir moved; test ! -e moved");
    assert_eq!(leftovers(&original, &tag), Vec::<String>::new());
    assert_eq!(shell.ok(&format!("{CONTEXTS}; ls user/.kube")), "config");
}

#[test]
fn the_copy_of_a_running_cluster_runs_its_own_pods() {
    let shell = Shell::new();
    shell.ok("coracle up -d --cluster first");
    run_pod(
        &shell,
        r#"--override-type strategic --overrides '{"spec": {"volumes": [{"name": "d", "emptyDir": {}}],
            "containers": [{"name": "web", "volumeMounts": [{"name": "d", "mountPath": "/d", "subPath": "part"}]}]}}'"#,
    );
    let context = shell.ok("kubectl config current-context");
    let in_original = format!("kubectl --context {context} exec web --");
    // The second file would go with its container.
    eventually("exec", || shell.run(&format!("{in_original} touch /d/file /mark")).succeeded());
    let original = shell.home().join("clusters/first/data");
    let tag = tag(&original).expect("it has a pod network");
    let traces = || {
        let mut traces = leftovers(&original, &tag);
        traces.retain(|trace| !trace.starts_with("process") && !trace.starts_with("rule"));
        (traces, shims(&original))
    };
    let before = traces();
    // The pause stands for a snapshot of the file system.
    shell.ok("pid=$(cat clusters/first/data/lock); trap 'kill -CONT $pid' EXIT; kill -STOP $pid
        cp -a clusters/first clusters/second; cp -a clusters/first clusters/third
        cp -a clusters/first clusters/fourth");
    shell.ok("coracle down --cluster second; coracle start second");
    eventually("the copy's pod", || shell.run("kubectl exec web -- rm /d/file").succeeded());
    // Until its kubelet reports, the copy's Node has the original's port.
    let stale = r#"{"status": {"daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}"#;
    shell.ok(&format!(
        "kubectl patch $(kubectl get nodes -o name) --subresource status -p '{stale}'
        kubectl exec web -- rm -f /d/file /mark"
    ));
    shell.ok("coracle down --cluster second; coracle rm second");
    assert_eq!(traces(), before);
    shell.ok(&format!("{in_original} cat /d/file /mark"));

    // The pause keeps the original from creating files at its former path.
    shell.ok("pid=$(cat clusters/first/data/lock); kill -STOP $pid; mv clusters/first renamed
        trap 'mv -T renamed clusters/first; kill -CONT $pid' EXIT
        export KUBECONFIG=$HOME/other; coracle up -d --cluster fourth; coracle down --cluster fourth");
    assert_eq!(traces(), before);
    shell.ok(&format!("{in_original} cat /d/file /mark"));

    shell.ok("coracle down --cluster first; coracle start third");
    shell.refuses(&format!("kubectl --context {context} get pods"), "refused");
}

#[test]
fn copies_and_restored_backups_leave_the_ports_to_their_original() {
    let shell = Shell::new();
    let ports = |arguments: &str| {
        let text = shell.ok(&format!(
            "set -- {arguments}; {UP} --data-dir $@ >&2; cat $1/run.json; coracle down --data-dir $1 >&2"
        ));
        let run: serde_json::Value = serde_json::from_str(&text).expect("run.json");
        (run["apiserver"].clone(), run["client"].clone())
    };
    let original = ports("a");
    // The second start records the port among the settings.
    assert_eq!(ports("a"), original);
    shell.ok("cp -a a copy; cp -a a chosen; coracle backup --data-dir a a.tar.gz");
    let advice = shell.ok("coracle restore --data-dir restored a.tar.gz");
    assert!(!advice.contains("--secure-port"), "{advice}");
    for copy in ["copy", "restored"] {
        let (api, store) = ports(copy);
        assert!(api != original.0 && store != original.1, "{copy}: {api} {store}");
        assert_eq!(ports(copy).0, api, "{copy} keeps its new port");
    }
    assert_eq!(ports("chosen --secure-port 6443").0, original.0);
    shell.ok("cp -a chosen inherited; cp -a copy second");
    assert_ne!(ports("inherited").0, original.0);
    let second = ports("second").0;
    shell.ok("coracle rm --data-dir copy");
    let (api, store) = ports("second");
    assert!(api == second && store != original.1, "the copy of a removed copy: {api} {store}");
    shell.ok("mv a moved");
    assert_eq!(ports("moved"), original);
    shell.ok("coracle rm --data-dir moved; coracle restore --data-dir heir a.tar.gz");
    assert_eq!(ports("heir"), original);
}

#[test]
fn the_clients_of_applications_reach_a_copy_only_once_it_takes_over() {
    // The Ingress, the registry, a published port, a host port and a node port.
    const PORTS: [u16; 6] = [80, 7443, 5001, 7080, 7081, 30080];
    const FIXED: &str = "--ingress-https-port=7443 --publish=7080:30080";
    let shell = Shell::new();
    let is_open = |host: &str, port: u16| {
        shell.run(&format!("timeout 5 bash -c ': </dev/tcp/{host}/{port}'")).succeeded()
    };
    let is_on_machine = |port: u16| is_open("127.0.0.1", port);
    shell.ok(&format!("coracle up -d --data-dir a --ingress --registry {FIXED}"));
    run_pod(
        &shell,
        r#"--labels app=web --override-type strategic --overrides '{"spec": {"containers": [{"name": "web",
            "ports": [{"containerPort": 8080, "hostPort": 7081}]}]}}'"#,
    );
    shell.ok("kubectl create service nodeport web --tcp 80:8080 --node-port 30080");
    shell.ok("coracle down --data-dir a; cp -a a copy; coracle backup --data-dir a file");
    let command = shell.ok("coracle restore --data-dir restored file 2>notes");
    assert!(command.contains("--ingress") && !command.contains("--publish"), "{command}");
    shell.ok(&format!("grep 'start the copy with --secure-port=6443 {FIXED}' notes"));

    shell.ok(&format!("coracle up -d --data-dir copy 2>notes; grep 'not inherit {FIXED}' notes"));
    let bridge = || {
        shell.ok(r"coracle status --data-dir copy >status || :; sed -n 's/^node port *\(.*\):3008[01].*/\1/p' status")
    };
    let has_own_ports = || is_open(&bridge(), 30080) && is_open(&bridge(), 7081);
    eventually("the copy's own ports", has_own_ports);
    shell.ok("grep -x 5001 copy/registry/former-ports");
    for port in PORTS.into_iter().chain([443, 8080, 8443]) {
        assert!(!is_on_machine(port), "{port}");
    }

    shell.ok("coracle up -d --data-dir a");
    eventually("the original beside its copy", || PORTS.into_iter().all(is_on_machine));
    shell.ok("kubectl --kubeconfig copy/admin.kubeconfig label pod web app-");
    eventually("the copy's refusal, where the original would answer", || {
        let address = bridge();
        !address.is_empty() && !is_open(&address, 30080)
    });
    shell.ok("kubectl --kubeconfig copy/admin.kubeconfig label pod web app=web");
    shell.ok(r#"kubectl --kubeconfig copy/admin.kubeconfig patch service web --type merge \
        -p '{"spec": {"ports": [{"name": "80-8080", "port": 80, "targetPort": 8080, "nodePort": 30081}]}}'"#);
    eventually("a refusal at the port that only the original has", || {
        let address = bridge();
        is_open(&address, 30081) && !is_open(&address, 30080)
    });
    shell.ok("kubectl --kubeconfig copy/admin.kubeconfig delete service web
        kubectl --kubeconfig copy/admin.kubeconfig create service nodeport web --tcp 80:8080 --node-port 30080");

    shell.ok("coracle down --data-dir a; coracle down --data-dir copy");
    shell.ok(&format!(
        "coracle up -d --data-dir copy --ingress --registry --secure-port=6443 {FIXED}"
    ));
    eventually("the original's ports", || PORTS.into_iter().all(is_on_machine));
    shell.ok("coracle rm --data-dir copy; coracle rm --data-dir a");
    let command = shell.ok("coracle restore --data-dir heir file");
    assert!(FIXED.split(' ').all(|flag| command.contains(flag)), "{command}");
}

#[test]
fn a_copy_holds_pods_that_share_the_machine_until_it_takes_over() {
    const START: &str = "coracle up -d --data-dir copy";
    let shell = Shell::new();
    let states = || shell.ok("kubectl --kubeconfig copy/admin.kubeconfig get pods");
    let has_service_route = || shell.ok("ip route").contains("10.96.0.0/");
    shell.ok(r#"coracle up -d --data-dir a
        kubectl run writer --image coracle/hello:1 --override-type strategic --overrides '{"spec": {
            "volumes": [{"name": "d", "hostPath": {"path": "'$HOME'/files"}}],
            "containers": [{"name": "writer", "volumeMounts": [{"name": "d", "mountPath": "/d"}]}]}}'"#);
    run_pod(&shell, r#"--overrides '{"spec": {"hostNetwork": true}}'"#);
    shell.ok("coracle down --data-dir a; cp -a a copy; cp -a a other; mkdir plugins");
    shell.refuses("coracle up -d --data-dir other --cni-conf-dir plugins", "CNI plugins");
    shell.refuses(
        "echo damaged >other/took-over.json; coracle up -d --data-dir other",
        "took-over.json",
    );

    shell.ok(START);
    eventually("both pods to be held", || states().matches("HeldInCopy").count() == 2);
    assert!(!has_service_route());
    assert!(!shell.ok("ip route").contains("10.244."), "the stopped original's range is taken");

    shell.ok(&format!("coracle down --data-dir copy; {START} --secure-port=6443"));
    eventually("both pods to run", || states().matches("Running").count() == 2);
    assert!(has_service_route());
    assert!(shell.ok("ip route").contains("10.244.0.0/24"), "the drill's range is kept");
    shell.ok("coracle down --data-dir copy");
}

#[test]
fn a_copy_reaches_the_kubelet_of_its_further_node() {
    let shell = Shell::new();
    shell.ok("coracle up -d --data-dir a --runtime containers --nodes 2; coracle down --data-dir a
        cp -a a copy; coracle up -d --data-dir copy");
    let health = "kubectl --kubeconfig copy/admin.kubeconfig get --raw /api/v1/nodes/node-2/proxy/healthz || :";
    eventually("the kubelet's answer", || shell.ok(health).trim() == "ok");
    shell.ok("coracle down --data-dir copy");
}

#[test]
fn a_copy_leaves_a_fixed_range_to_its_original_until_that_has_gone() {
    let shell = Shell::new();
    shell.ok("coracle up -d --data-dir a --cluster-cidr 10.244.0.0/16; coracle down --data-dir a");
    shell.refuses("cp -a a copy; coracle up -d --data-dir copy", "that cluster's pod addresses");
    shell.ok(
        "coracle up -d --data-dir copy --cluster-cidr 10.50.0.0/16; coracle up -d --data-dir a",
    );

    shell.ok(r#"echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "far"},
            "spec": {"podCIDR": "10.244.1.0/24"}}' | kubectl --kubeconfig copy/admin.kubeconfig create -f -
        coracle down --data-dir copy; coracle down --data-dir a; mv a gone"#);
    shell.refuses("coracle up -d --data-dir copy", "a /24 of 10.244.0.0/16");
    let routes =
        shell.ok("coracle up -d --data-dir copy --cluster-cidr 10.244.0.0/16 >&2; ip route");
    assert!(routes.contains("10.244.0.0/24") && !routes.contains("10.50."), "{routes}");
    shell.ok("coracle down --data-dir copy");
}

#[test]
fn the_copy_of_a_server_takes_its_port_only_on_request_or_once_it_has_gone() {
    let shell = Shell::new();
    let has_usual_port = |arguments: &str| {
        let run = shell.ok(&format!(
            "set -- {arguments}; rm -f log
            coracle server --runtime none --advertise-address 127.0.0.1 --data-dir $@ >log 2>&1 &
            until grep -qs '^ready in' log; do kill -0 $!; ((SECONDS < 300)); sleep 0.2; done
            cat $1/run.json; kill $!; wait"
        ));
        let has_api_port = run.contains(":6443\"");
        assert_eq!(run.contains(":2380\""), has_api_port, "the peer port: {run}");
        has_api_port
    };
    assert!(has_usual_port("a --secure-port 6443"));
    shell.ok("cp -a a copy; coracle backup --data-dir a file");
    let command = shell.ok("coracle restore --data-dir restored file 2>notes");
    assert!(!command.contains("--secure-port"), "{command}");
    for copy in ["copy", "restored"] {
        assert!(!has_usual_port(copy), "{copy}");
    }
    shell.ok("for said in notes log; do grep 'start the copy with --secure-port=6443' $said; done");
    assert!(has_usual_port("copy --secure-port 6443"));
    shell.ok("grep 'answers the clients of' log; mv a broken");
    assert!(has_usual_port("restored"));
    shell.ok("grep 'the API has moved from port' log");
}

#[test]
fn no_host_joins_a_copy_that_has_its_originals_nodes() {
    let shell = Shell::new();
    shell.ok(r#"trap 'kill $! || :; wait' EXIT
        server='server --runtime none --advertise-address 127.0.0.1'
        start() {
            coracle $server --data-dir $@ >$1.log 2>&1 &
            until grep -qs '^ready in' $1.log; do kill -0 $!; ((SECONDS < 300)); sleep 0.2; done
        }
        refused() {
            if timeout 60 "$@" 2>said; then exit 1; fi
            cat said >&2; grep 'with --secure-port=6443' said
        }
        start a
        echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "far"}}' |
            kubectl --kubeconfig a/admin.kubeconfig create -f -
        kill $!; wait; cp -a a copy; start copy --secure-port 7443
        to=--server=https://127.0.0.1:7443
        refused coracle agent $to --runtime hollow --data-dir b --token-file copy/agent-token
        refused coracle $server $to --node-name c --data-dir c --token-file copy/server-token
        test ! -e c/pki/ca.key
        refused kubectl $to --kubeconfig /dev/null --certificate-authority copy/pki/ca.crt \
            --token abcdef.0123456789abcdef get --raw /api"#);
}

#[test]
fn a_server_that_joins_a_copy_prunes_no_backup_of_the_original() {
    let shell = Shell::new().with_data_dir("copy");
    let server = "coracle server --runtime none --advertise-address 127.0.0.1 --data-dir";
    let backup = "coracle backup --repository all --keep 1 --data-dir";
    shell.start(&format!("{server} a"));
    shell.ok(&format!("{backup} a; coracle down --data-dir a; cp -a a copy"));
    shell.start(&format!("{server} copy --secure-port 7443"));
    shell.start(&format!(
        "{server} b --node-name b --server https://127.0.0.1:7443 --token-file copy/server-token \
         --secure-port 8443 --client-port 8379 --peer-port 8380"
    ));
    eventually("the server knows its peer", || {
        shell.run("grep -q :7443 b/server.json").succeeded()
    });
    let saved = shell.run(&format!("{backup} b"));
    shell.ok("coracle down --data-dir b; coracle down --data-dir copy");
    saved.ok();
    let listed = shell.ok("coracle backup ls --repository all -o json");
    let backups: Vec<serde_json::Value> = serde_json::from_str(&listed).expect("a list");
    assert_eq!(backups.iter().map(|backup| &backup["line"]).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn a_context_is_ours_after_rm_rf_and_a_rotation_but_not_once_it_leads_elsewhere() {
    let shell = Shell::new();
    shell.ok(&format!("{UP}; kubectl config set-context --current --namespace chosen"));
    shell
        .ok(&format!("coracle down; rm -rf /var/lib/coracle; {UP}; kubectl get namespace default"));
    assert_eq!(shell.ok(&format!("grep -q chosen .kube/config; {CONTEXTS}")), "coracle");
    shell.ok("cp .kube/config former; coracle certs rotate-ca all --pace 3s");
    shell.ok("! cmp -s former .kube/config");
    let opens = |file: &str| {
        shell.run(&format!("kubectl --kubeconfig {file} get namespace default")).code == Some(0)
    };
    eventually("the retirement of the former authority", || {
        !opens("former --insecure-skip-tls-verify")
    });
    eventually("the renewal of the context", || opens(".kube/config"));
    shell.ok("coracle down; cp former .kube/config");
    assert_eq!(shell.ok(&format!("coracle rm >&2; {CONTEXTS}")), "");
    shell.ok(&format!("{UP}; kubectl config set-cluster coracle --server https://127.0.0.1:1 --insecure-skip-tls-verify"));
    assert_eq!(shell.ok(&format!("coracle rm >&2; {CONTEXTS}")), "coracle");
}

#[test]
fn all_clusters_are_stopped_and_keep_their_data() {
    let shell = Shell::new();
    shell.ok(&format!("{UP} --cluster two; {UP} --cluster one; coracle stop --all"));
    assert_eq!(shell.ok("coracle ls | grep -c stopped"), "2");
    assert_eq!(shell.ok("coracle start --all >&2; coracle ls | grep -c running"), "2");
    assert_eq!(shell.ok("kubectl config current-context"), "coracle-one");
}

#[test]
fn a_container_with_the_same_paths_leaves_the_hosts_cluster_alone() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime containers");
    let tag = tag("/var/lib/coracle".as_ref()).expect("a pod network");
    let record = format!("/run/coracle/clusters/{tag}.json");
    // In one shell: without a process in this network, the clusters of other tests would clean up.
    shell.ok(&format!(
        "kill -9 $(cat /var/lib/coracle/lock); flock {record} true
        KUBECONFIG=$HOME/inner unshare --mount --net --pid --fork --mount-proc sh -ec '
            mount -t tmpfs lib /var/lib; ip link set lo up
            coracle up -d --runtime containers; coracle rm'
        test -s {record}"
    ));
}

#[test]
fn the_next_cluster_does_not_inherit_a_linked_ca() {
    let shell = Shell::new();
    shell.ok(&format!(
        "{UP}; coracle down; mv /var/lib/coracle/pki keys; ln -s $HOME/keys /var/lib/coracle/pki"
    ));
    shell.ok(&format!("coracle rm; {UP}"));
    assert_ne!(shell.ok("cat keys/ca.crt"), shell.ok("cat /var/lib/coracle/pki/ca.crt"));
}

#[test]
fn recorded_settings_are_ignored_after_an_earlier_release_has_run() {
    let shell = Shell::new().with_data_dir("data");
    shell.ok(&format!("{UP}; coracle down; rm data/cluster.json; coracle start"));
    shell.ok("coracle down; rm data/cluster.json; echo 4711 >data/lock");
    shell.refuses("coracle start", "not recorded");
    shell.refuses("coracle down; coracle start", "not recorded");
}
