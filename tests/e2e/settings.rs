//! The property that settings in any spelling give the same cluster: typed, as a unit, and from a backup.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tests::{Shell, eventually};

const FILES: &str = r#"mkdir -p project/deploy; cd project
echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}}' >deploy/shop.yaml
echo 'sesame,robot,1,system:masters' >'the tokens'
echo '{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets],
  providers: [{aesgcm: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}' >keys.yaml
echo '{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration}' >scheduler.yaml"#;

/// Each with its value, in which `./` begins a path, and with the beginning of another spelling.
const SETTINGS: [(&str, &str, &str); 10] = [
    ("apply", "./deploy", "--apply "),
    ("token-auth-file", "./the tokens", "--kube-apiserver-arg token-auth-file="),
    (
        "encryption-provider-config",
        "./keys.yaml",
        "--kube-apiserver-arg=encryption-provider-config=",
    ),
    ("scheduler-config", "./scheduler.yaml", "--kube-scheduler-arg config="),
    ("max-pods", "17", "--kubelet-arg max-pods="),
    ("node-label", "tier=gold", "--node-labels "),
    ("node-name", "edge", "--kubelet-arg hostname-override="),
    ("service-cluster-ip-range", "10.7.0.0/16", "--service-cidr "),
    (
        "terminated-pod-gc-threshold",
        "5",
        "--kube-controller-manager-arg terminated-pod-gc-threshold=",
    ),
    ("memory-budget", "16MiB", "CORACLE_MEMORY_BUDGET="),
];

/// Needs the static token and the key of Secrets, and puts back what the next start has to apply.
const EFFECTS: &str = r#"k="kubectl --server https://127.0.0.1:6443 --certificate-authority data/pki/ca.crt --token sesame"
$k get secret s -o 'jsonpath={.data.k} '
$k get node edge -o 'jsonpath={.status.capacity.pods} {.metadata.labels.tier} '
$k get service kubernetes -o 'jsonpath={.spec.clusterIP} '
$k delete configmap shop -o name"#;

/// The variables and the words of a command with each setting in one of its spellings.
fn spell(shell: &Shell, role: &str, random: &mut StdRng) -> (String, String) {
    let mut file =
        json!({"apiVersion": "coracle.io/v1alpha1", "kind": "Cluster", "runtime": "hollow"});
    let (mut variables, mut words) =
        (String::new(), format!("{role} --data-dir data --config project/c.yaml"));
    for (name, value, other) in SETTINGS {
        let typed =
            value.replace("./", ["project/", "$HOME/project/"].choose(random).expect("two"));
        match random.random_range(0..3) {
            0 => file["flags"][name] = value.into(),
            1 => words += &format!(" --{name}=\"{typed}\""),
            _ if other.starts_with("--") => words += &format!(" {other}\"{typed}\""),
            _ => variables += &format!("{other}{typed}"),
        }
    }
    std::fs::write(shell.home().join("project/c.yaml"), file.to_string()).expect("written");
    (variables, words)
}

/// Runs a cluster, checks the effects of its settings, and returns their record. `first` runs once it is ready.
fn observe(shell: &Shell, command: &str, first: &str) -> Value {
    shell.ok(&format!(": >log; ({command}) >log 2>&1 </dev/null &"));
    eventually(command, || shell.run("grep -qE '^(ready in|error)' log").succeeded());
    let effects = shell.run(&format!("{first}\n{EFFECTS}"));
    shell.run("coracle down --data-dir data");
    assert!(
        effects.stdout.ends_with("dg== 17 gold 10.7.0.1 configmap/shop\n"),
        "{command}: {effects:?}\n{}",
        shell.ok("cat log")
    );
    serde_json::from_str::<Value>(&shell.ok("cat data/settings.json")).expect("JSON")["settings"]
        .take()
}

fn is_the_same_cluster_in_every_way(role: &str) {
    let seed = std::env::var("CORACLE_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let (shell, mut random) = (Shell::new(), StdRng::seed_from_u64(seed + role.len() as u64));
    shell.ok(FILES);
    let (variables, words) = spell(&shell, role, &mut random);
    let secret =
        "kubectl --kubeconfig data/admin.kubeconfig create secret generic s --from-literal k=v";
    let typed = observe(&shell, &format!("{variables} coracle {words}"), secret);

    let (variables, words) = spell(&shell, role, &mut random);
    let unit = shell.ok(&format!(
        "{variables} coracle install --print {words} | sed -n 's,^ExecStart=[^ ]*,coracle,p'"
    ));
    let backup = "coracle backup --data-dir data - >backup.tar.gz";
    assert_eq!(observe(&shell, &format!("cd /; {unit}"), backup), typed, "{unit}");

    shell.ok("rm -r data project; coracle backup verify backup.tar.gz");
    let printed =
        shell.ok("coracle restore backup.tar.gz --data-dir data | sed -n 's/^start it with: //p'");
    let restored = observe(&shell, &format!("cd /; {printed}"), "");
    for (name, value) in typed.as_object().expect("a map") {
        let compared = if value["kind"] == "input" { "kind" } else { "items" };
        assert_eq!(restored[name][compared], value[compared], "{name}: {printed}");
    }
}

#[test]
fn the_settings_of_up_survive_a_unit_and_a_backup() {
    is_the_same_cluster_in_every_way("up");
}

#[test]
fn the_settings_of_a_server_survive_a_unit_and_a_backup() {
    is_the_same_cluster_in_every_way("server");
}

#[test]
fn a_store_in_memory_is_neither_upgraded_nor_installed_whatever_names_it() {
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    shell.ok("echo '{apiVersion: coracle.io/v1alpha1, kind: Cluster, runtime: none, flags: {memory: true}}' >c.yaml");
    shell.refuses("coracle install --print up --config c.yaml", "--memory");
    shell.start("coracle up --config c.yaml");
    shell.refuses("rm c.yaml; coracle upgrade plan", "would delete the data");
}

#[test]
fn start_stop_and_delete_keep_the_settings_and_do_not_name_the_only_cluster() {
    let shell = Shell::new();
    shell.start("coracle up --runtime hollow --nodes 2");
    shell.refuses("coracle start typo", "there is no cluster typo");
    let told = shell.ok("exec 2>&1; coracle stop; coracle start; kubectl get nodes; coracle ctl get a; coracle delete");
    assert!(
        told.contains("hollow-2") && told.contains("deleted cluster") && !told.contains("using "),
        "{told}"
    );
}

/// Runs `coracle` with these words in the foreground until it is ready, and returns its output.
fn run_once(shell: &Shell, words: &str) -> String {
    shell.ok(&format!(": >log; coracle {words} >log 2>&1 </dev/null &"));
    eventually(words, || shell.run("grep -qE '^(ready in|error)' log").succeeded());
    shell.ok("coracle down >&2; cat log")
}

#[test]
fn every_start_continues_the_last_one_or_names_what_it_drops() {
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    let flags = "coracle cluster set coracle | xargs";
    run_once(&shell, "up --runtime none --request-timeout=2m");
    shell.ok("coracle up -d; coracle down");
    let refusal = run_once(&shell, "up --memory --runtime none");
    assert!(refusal.contains("has a persistent cluster"), "{refusal}");
    assert_eq!(shell.ok(flags), "--request-timeout=2m --runtime=none");

    let log = run_once(&shell, "up --runtime none --tls-san a.example");
    assert!(log.contains("drops settings of the last one: --request-timeout=2m"), "{log}");
    shell.ok("coracle cluster set coracle -- --history-max-age 9d");
    let log = run_once(&shell, "up");
    assert!(log.contains("--history-max-age=9d --runtime=none --tls-san=a.example"), "{log}");
    shell.ok("coracle cluster set coracle --unset tls-san");
    assert_eq!(shell.ok(flags), "--history-max-age=9d --runtime=none");
}

#[test]
fn a_protection_ends_only_when_it_is_named() {
    let shell = Shell::new().with_data_dir("data");
    let set = "coracle cluster set --data-dir data";
    let is_open = || {
        let port = shell.ok("kubectl config view --minify -o jsonpath={..server} | cut -d: -f3");
        std::net::TcpStream::connect(format!("{}:{port}", tests::HOST_ADDRESS)).is_ok()
    };
    let refuses_root = "kubectl run root --image a --privileged --dry-run=server";
    shell.ok("coracle up -d --runtime none --node-name a --bind-address 127.0.0.1 --hardened");
    let said = shell.ok("coracle up -d --runtime none --tls-san a.example 2>&1");
    assert!(said.contains("keeps its protections --bind-address=127.0.0.1 --hardened"), "{said}");
    assert!(said.contains("directory keeps --node-name=a") && !said.contains("removed"), "{said}");
    assert!(!is_open());
    shell.refuses(refuses_root, "restricted");
    shell.refuses("coracle up -d --runtime none --registry", "contradicts --hardened");

    shell.ok("coracle down");
    let log = run_once(&shell, "up --runtime none");
    assert!(log.contains("hardened: "), "{log}");
    // This flag would open a cluster that had no --bind-address.
    shell.ok("coracle up -d --runtime none --hardened=false --expose-store-metrics");
    assert!(!is_open());
    let left = "--expose-store-metrics --hardened=false --runtime=none";
    assert_eq!(shell.ok(&format!("{set} --unset bind-address | xargs")), left);
    assert!(is_open());
    assert_eq!(shell.ok(&format!("{set} | xargs")), left);
}

#[test]
fn a_flag_in_the_unit_of_kubeadms_kubelet_is_named() {
    let shell = Shell::new().with_data_dir("data");
    shell.ok(
        r"mkdir -p /etc/systemd/system; cd /etc/systemd/system; mkdir -p kubelet.service.d coracle-server.service.d
        touch coracle-server.service.d/kubelet.conf; cd kubelet.service.d
        printf '[Service]\nExecStart=/usr/bin/kubelet --max-pods=50\n' >10-kubeadm.conf
        printf '[Service]\nExecStart=\nExecStart=systemctl is-active coracle-server\n' >99-coracle.conf",
    );
    let log = run_once(&shell, "server --runtime none --advertise-address 127.0.0.1");
    assert!(log.contains("have no effect: --max-pods;"), "{log}");
}

#[test]
fn a_restore_names_the_settings_that_it_cannot_bring_back() {
    let shell = Shell::new().with_data_dir("data");
    let server = "server --runtime none --advertise-address 127.0.0.1";
    run_once(
        &shell,
        &format!("{server} --service-cidr 10.43.0.0/16 --agent-token sesame-sesame-sesame"),
    );
    shell.ok("coracle backup all.tar.gz");
    run_once(&shell, &format!("{server} --anonymous-auth=false"));
    let said = shell.ok("coracle restore all.tar.gz --force 2>&1");
    assert!(said.contains("lack --agent-token") && !said.contains("sesame"), "{said}");
    assert!(said.contains("replaced cluster: --anonymous-auth=false"), "{said}");

    shell.ok("tar xf all.tar.gz store.db; rm -r data; coracle restore store.db");
    shell.refuses("coracle up -d --runtime none", "Services have 10.43.0.0/16");
    shell.ok("coracle up -d --runtime none --service-cidr 10.43.0.0/16");
    assert_eq!(
        shell.ok("kubectl get service kubernetes -o jsonpath={.spec.clusterIP}"),
        "10.43.0.1"
    );
}

#[test]
fn the_name_in_a_file_counts_unless_the_command_chooses_a_cluster() {
    let shell = Shell::new();
    shell.ok(
        "echo '{apiVersion: coracle.io/v1alpha1, kind: Cluster, name: dev, runtime: none}' >c.yaml",
    );
    shell.ok("coracle cluster create own --config c.yaml; coracle up -d --config c.yaml --data-dir /var/lib/coracle");
    assert_eq!(shell.ok("ls clusters"), "own");
    assert_eq!(shell.ok("coracle cluster create -- --config c.yaml >log; ls clusters"), "dev\nown");
}

#[test]
fn a_named_cluster_keeps_its_port_in_an_upgrade_and_is_restored_by_name() {
    let shell = Shell::new();
    shell.ok("mkdir former; { cat coracle; echo; } >former/coracle; chmod +x former/coracle");
    shell.ok("echo t,robot,1 >tokens; former/coracle up -d --cluster shop --token-auth-file tokens --mount tokens:/t");
    shell.ok("coracle upgrade apply; kubectl create configmap kept");
    shell.ok("coracle backup shop.tar.gz; coracle rm shop; rm tokens");
    shell.refuses("coracle restore shop.tar.gz --data-dir clusters/shop", "--cluster NAME");
    shell.ok("coracle restore shop.tar.gz --cluster shop; coracle start shop; kubectl get configmap kept");
    shell.refuses("coracle install --print server --nodes 2", "one process");
}

#[test]
fn a_server_keeps_its_secrets_in_an_upgrade_and_a_rollback() {
    let shell = Shell::new().with_data_dir("data");
    shell.ok("mkdir former; { cat coracle; echo; } >former/coracle; chmod +x former/coracle");
    shell.ok("echo '{apiVersion: coracle.io/v1alpha1, kind: Cluster, flags: {agent-token: sesame-sesame-sesame}}' >c.yaml");
    shell.start(
        "former/coracle server --runtime none --advertise-address 127.0.0.1 --config c.yaml",
    );
    shell.refuses("mv c.yaml away; coracle upgrade apply", "would lose --agent-token");
    for line in
        ["mv away c.yaml; coracle upgrade apply", "rm c.yaml; coracle upgrade rollback --data"]
    {
        shell.ok(line);
        shell.ok("grep -q agent-token data/settings.json");
        let holders = shell.ok("grep -l sesame log data/*.json data/upgrade/*.json /proc/$(<data/lock)/{cmdline,environ}");
        assert_eq!(holders, "data/secret-settings.json");
    }
    shell.refuses("coracle down; coracle start", "add --agent-token");
}

#[test]
fn no_start_revives_a_deleted_agent_token() {
    let shell = Shell::new().with_data_dir("data");
    let start = |flag: &str| {
        shell.start(&format!("coracle server --runtime none --advertise-address 127.0.0.1 {flag}"));
        shell.ok("coracle token ls")
    };
    let deleted = "abcdef.0123456789abcdef";
    assert!(start(&format!("--agent-token {deleted}")).contains(deleted));
    shell.ok("coracle token rm abcdef $(cut -c1-6 data/agent-token); coracle down");

    shell.ok(&format!("rm data/agent-token; echo {deleted} >chosen"));
    let listed = start("--agent-token-file chosen");
    assert!(!listed.contains("agent-token"), "{listed}");
    let log = shell.ok("coracle down; cat log");
    assert!(log.contains("abcdef was deleted; remove the") && !log.contains(deleted), "{log}");

    let new = "abcdef.fedcba9876543210";
    shell.ok(&format!("echo {new} >chosen"));
    assert!(start("--agent-token-file chosen").contains(new));
    shell.ok(&format!("coracle down; echo {deleted} >chosen"));
    assert!(!start("--agent-token-file chosen").contains(deleted));
    shell.ok("coracle down; grep -q 'another token has the ID abcdef' log");

    start("");
    let rotated = shell.ok("coracle token rotate >&2; cut -c1-6 data/agent-token");
    shell.ok(&format!("coracle backup valid.tar; coracle token rm {rotated}"));
    shell.ok("coracle backup deleted.tar; coracle down");
    for (backup, is_listed) in [("valid", true), ("deleted", false)] {
        shell.ok(&format!("rm -r data; coracle restore {backup}.tar"));
        assert_eq!(start("").contains(&rotated), is_listed, "{backup}");
        shell.ok(&format!("coracle down; grep -q ^{rotated} data/agent-token"));
    }
}

#[test]
fn a_unit_turns_a_switch_off_only_where_a_file_may_turn_it_on() {
    let shell = Shell::new();
    let install = "coracle install --print up --data-dir data --ingress=false";
    assert!(!shell.ok(install).contains("--ingress"));
    assert!(shell.ok(&install.replace(" up ", " server ")).contains("--ingress=false"));
    shell.ok("echo '{apiVersion: coracle.io/v1alpha1, kind: Cluster}' >coracle.yaml");
    assert!(shell.ok(&format!("{install} --config coracle.yaml")).contains("--ingress=false"));
}

/// Makes the saved binary one that lacks `--tls-san`.
const FORGET_FLAG: &str = r#"printf '#!/bin/sh\nexec %s/coracle $(echo "$@" | sed s/tls-san/unknown/)\n' "$PWD" >data/upgrade/coracle"#;

/// A server with `--tls-san`, whose binary differs from the one under test.
fn former_server() -> Shell {
    let shell = Shell::new().with_data_dir("data");
    shell.ok("mkdir former; { cat coracle; echo; } >former/coracle; chmod +x former/coracle");
    shell.start(
        "former/coracle server --runtime none --advertise-address 127.0.0.1 --tls-san a.test",
    );
    shell
}

#[test]
fn a_flag_that_the_previous_release_lacks_stops_a_rollback_before_the_restart() {
    let shell = former_server();
    shell.ok("coracle upgrade apply");
    shell.ok(FORGET_FLAG);
    let process = shell.ok("cat data/lock");
    shell.refuses("coracle upgrade rollback", "does not know --tls-san");
    assert_eq!(shell.ok("cat data/lock"), process);
    shell.ok("cmp coracle former/coracle && coracle down");
}

#[test]
fn a_failed_upgrade_starts_the_previous_release_without_the_flags_that_it_lacks() {
    let shell = former_server();
    let broken = format!(
        "#!/bin/sh\ncase \"$*\" in *--tls-san*) {FORGET_FLAG}; exit 1;; esac\nexec coracle \"$@\"\n"
    );
    std::fs::write(shell.home().join("script"), broken).expect("writable");
    shell.ok("install script broken");
    shell.refuses("coracle upgrade apply --binary broken", "the previous binary runs again");
    shell.ok("grep -q s/tls-san/unknown/ former/coracle && coracle down");
}

#[test]
fn a_rollback_names_the_settings_that_it_cannot_check() {
    let shell = former_server();
    let unit = "/etc/systemd/system/coracle-server.service";
    for (drop_in, note) in [
        ("", "c.yaml, which is not in Coracle's own format"),
        ("ExecStart= ExecStart=/opt/start", "which starts a wrapper"),
    ] {
        shell.ok("coracle upgrade apply; coracle down; echo 'tls-san: a.test' >c.yaml");
        shell.ok(&format!(
            r"mkdir -p {unit}.d; printf '%s\n' [Service] {drop_in} >{unit}.d/more.conf
            coracle install --print server --runtime none --data-dir data --config c.yaml >{unit}"
        ));
        let said = shell.ok(&format!("coracle upgrade rollback 2>&1; rm -r {unit} {unit}.d"));
        assert!(said.contains(note), "{said}");
    }
    shell.ok("coracle down");
}

#[test]
fn the_files_of_a_stopped_service_bar_a_rollback_until_they_are_mended() {
    let shell = former_server();
    shell.ok("coracle upgrade apply; coracle down");
    shell.ok(FORGET_FLAG);
    let configure = |flags: &str| {
        shell.ok(&format!(
            "echo '{{apiVersion: coracle.io/v1alpha1, kind: Cluster, flags: {flags}}}' >c.yaml"
        ));
    };
    for (role, unit) in [
        ("--user up", ".config/systemd/user/coracle-up.service"),
        ("server", "/etc/systemd/system/coracle-server.service"),
    ] {
        configure("{tls-san: a.test}");
        shell.ok(&format!(
            "rm -rf .config/systemd; mkdir -p {unit}.d
            coracle install --print {role} --runtime none --data-dir data --config c.yaml >{unit}"
        ));
        let file = shell.home().join("c.yaml");
        let reason = format!("--tls-san; remove that from {}", file.display());
        shell.refuses("coracle upgrade rollback", &reason);

        configure("{}");
        shell.ok(&format!(
            r#"printf '%s\n' [Service] Environment=MORE=--tls-san=b.test ExecStart= \
            "$(grep ^ExecStart= {unit}) \$MORE" >{unit}.d/more.conf"#
        ));
        shell.refuses("coracle upgrade rollback", "--tls-san; remove that from the ExecStart");
        shell.ok(&format!("rm {unit}.d/more.conf; cmp coracle former/coracle"));
    }
    shell.ok("coracle upgrade rollback; coracle down");
}
