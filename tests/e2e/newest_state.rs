//! Copies and members that are behind do not pass for the cluster, and a replaced store comes back.

use tests::Shell;

/// Defines `keys NAME`, which writes a configuration with only that key.
const KEYS: &str = r#"keys() { echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets],
  providers: [{aesgcm: {keys: [{name: $1, secret: '$(printf %32s $1 | base64)'}]}}]}]}" >keys; }"#;

#[test]
fn a_restored_copy_displaces_no_backup_of_its_original() {
    let shell = Shell::new().with_data_dir("prod");
    shell.ok("coracle up -d --runtime none; coracle backup early; kubectl create configmap later; coracle down");
    shell.ok("coracle backup late; coracle backup --repository series; coracle restore early --data-dir drill");
    let original = shell.ok("ls series/backups");
    shell.ok(
        "for night in 1 2; do coracle backup --repository series --keep 1 --data-dir drill; done",
    );
    assert_eq!(shell.ok("ls series/backups | head -n -1"), original);
    shell.refuses("coracle backup verify --repository series", "name the one to use");
    shell.refuses("coracle backup late --data-dir drill", "writes that this directory lacks");
    shell.ok("coracle backup prune --repository series --drop-line 2");
    assert_eq!(shell.ok("ls series/backups"), original);
    shell.ok("mv prod moved; coracle backup --repository series --keep 1 --data-dir moved");
    assert_eq!(shell.ok("ls series/backups | wc -l"), "1");

    shell.ok("coracle restore --repository series --data-dir heir; coracle backup --repository series --data-dir heir");
    assert!(shell.ok("coracle backup verify --repository series 2>&1").contains("(line 2,"));
    shell.refuses(
        "coracle restore --repository series --data-dir moved --force",
        "name the one to use",
    );
}

#[test]
fn a_store_is_replaced_only_by_one_that_the_keys_open() {
    let shell = Shell::new().with_data_dir("clusters/dev/data");
    let up = "coracle up -d --cluster dev --runtime none";
    let save = "kubectl create secret generic a --from-literal a=b; coracle cluster backup dev; kubectl delete secret a";
    shell.ok(&format!("{up}; {save}; cp clusters/dev/backup/snapshot.db plain; coracle down dev"));
    shell
        .ok(&format!("{KEYS}; keys old; {up} --encryption-provider-config keys; {save}; keys new"));
    shell.refuses("coracle cluster restore dev", "lacks the key");
    shell.ok("kubectl create secret generic later --from-literal a=b; coracle down dev");
    assert_eq!(shell.ok("coracle backup file || echo $?"), "1");
    shell.refuses("coracle restore plain --force", "lacks the provider identity");
    shell.ok("coracle restore plain --force --allow-incomplete");
    shell.refuses("coracle restore --undo", "lacks the key");
    shell.ok(&format!(
        "{KEYS}; keys old; coracle restore --undo; coracle start dev; kubectl get secret later"
    ));
}

#[test]
fn the_records_of_pulls_travel_with_the_images() {
    let shell = Shell::new().with_data_dir("data");
    shell.ok("coracle up -d --runtime none; coracle down
        mkdir -p data/kubelet/image_manager/pulled; echo private >data/kubelet/image_manager/pulled/record
        coracle image export coracle/hello:1 hello.tar; coracle image import hello.tar
        coracle backup file --images; coracle restore file --data-dir copy");
    assert_eq!(shell.ok("cat copy/kubelet/image_manager/pulled/record"), "private");
}

#[test]
fn a_server_without_a_quorum_marks_its_backup_and_a_stopped_one_defers_to_a_quorum() {
    let shell = Shell::new();
    // Unoptimized servers that other tests starve of CPU miss their heartbeats.
    shell.ok("trap 'kill -9 $(jobs -p); wait' EXIT
        join=
        for n in 1 2 3; do
            nice -n -15 coracle server --runtime none --advertise-address 127.0.0.1 --node-name s$n --data-dir s$n \
                --secure-port 700$n --client-port 710$n --peer-port 720$n $join >log$n 2>&1 &
            until grep -qs '^ready in' log$n; do kill -0 $!; ((SECONDS < 300)); sleep 0.2; done
            pids[n]=$! join='--server https://127.0.0.1:7001 --token-file s1/server-token'
        done
        kill ${pids[3]}; wait ${pids[3]}
        test -s s3/store/sled/summary
        coracle backup --data-dir s3 file 2>stopped && exit 1
        kill -STOP ${pids[2]}
        CORACLE_EXIT_WITH_CAUSE=1 coracle ctl member list --command-timeout 2m --cluster-dir s1 || echo $? >code
        coracle ctl snapshot save --cluster-dir s1 unconfirmed
        kill -9 ${pids[2]}
        coracle backup --data-dir s1 file >alone");
    assert_eq!(shell.ok("cat code"), "11", "the cause on which a backup reads the files");
    assert!(shell.ok("cat stopped").contains("has missed the writes"));
    assert!(shell.ok("cat alone").contains("may be behind"));
    assert!(shell.ok("coracle restore file --data-dir new").contains("may be behind"));
}

#[test]
fn only_a_sole_member_is_salvaged_and_status_tells_of_it() {
    let shell = Shell::new().with_data_dir("data");
    shell.ok("coracle up -d --runtime none; kubectl create configmap mark-of-damage; coracle down");
    shell.ok("test -s data/store/sled/summary");
    shell.ok("LC_ALL=C sed -i s/mark-of-damage/mark-of-dAmage/ data/store/wal/*.wal");
    for (state, refusal) in
        [(r#"{"others": ["https://127.0.0.1:1"]}"#, "--to FILE"), ("{", "server.json")]
    {
        shell.refuses(
            &format!("echo '{state}' >data/server.json; coracle salvage --force"),
            refusal,
        );
    }
    shell.ok("test ! -e data/store/damaged-*; rm data/server.json");
    shell.ok("coracle up -d; kubectl get configmap mark-of-damage");
    let status = shell.run("coracle status").stdout;
    assert!(status.contains("store: Salvaged"), "{status}");
    shell.ok(status.lines().find_map(|line| line.trim().strip_prefix("$ ")).expect("a command"));
    shell.ok("coracle status");
}
