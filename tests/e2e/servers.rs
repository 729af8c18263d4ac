//! Servers and an agent on hosts that are network namespaces, with simulated pods. The long form,
//! with containers, cuts and a checked history, is `tests/trials/availability/run`. Needs root.

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use tests::{Answer, Namespace, Process, built, eventually, kubectl, run, until};

const VIP: &str = "198.51.100.100";
/// Pause between runs of kubectl while a Lease expires.
const PAUSE: std::time::Duration = std::time::Duration::from_millis(300);

/// The hosts 198.51.100.2 and up. Host `n` has the node and the data directory `hn`.
struct Hosts {
    hosts: Vec<Namespace>,
    directory: TempDir,
}

fn url(host: usize) -> String {
    format!("https://198.51.100.{host}:6443")
}

impl Hosts {
    fn up_to(last: u8) -> Self {
        Self {
            hosts: (2..=last).map(Namespace::host).collect(),
            directory: tempfile::tempdir().expect("a directory"),
        }
    }

    fn command(&self, host: usize, line: &str) -> Command {
        // Unoptimized servers that other tests starve of CPU miss their heartbeats and Leases.
        let mut command = Command::new("nice");
        command.args(["-n", "-15"]).arg(built("coracle")).env_remove("SUDO_UID");
        command.env("CORACLE_POD_LOGS_DIR", "none");
        command.current_dir(&self.directory).args(line.split(' '));
        command.arg(format!("--data-dir=h{host}")).arg("--log-level=error");
        command
    }

    fn run(&self, host: usize, line: &str) -> Answer {
        self.hosts[host - 2].enter(|| run(&mut self.command(host, line), ""))
    }

    /// Returns after the first line of output. A start fails if the store times out on a busy machine.
    fn start(&self, host: usize, line: &str) -> Process {
        until(line, || {
            let process = self.hosts[host - 2].enter(|| Process::start(self.command(host, line)));
            process.next_line().map(|_| process).ok_or("it has ended")
        })
    }

    fn node(&self, host: usize, line: &str) -> Process {
        self.start(host, &format!("{line} --runtime=hollow --node-name=h{host}"))
    }

    fn kubectl(&self, server: &str, line: &str) -> Answer {
        let (line, path) =
            (format!("--server={server} --request-timeout=10s {line}"), self.directory.path());
        run(
            &mut kubectl(
                &path.join("h2/admin.kubeconfig"),
                path,
                &line.split(' ').collect::<Vec<_>>(),
            ),
            "",
        )
    }

    /// Repeats kubectl until it prints `part`, as its result or its error.
    fn shows(&self, server: &str, line: &str, part: &str) {
        until(part, || {
            let answer = self.kubectl(server, line);
            let text = if answer.succeeded() { answer.ok() } else { answer.err() };
            text.contains(part).then_some(()).ok_or(text).inspect_err(|_| std::thread::sleep(PAUSE))
        });
    }

    fn shell(&self, script: &str) {
        run(Command::new("sh").args(["-ec", script]).current_dir(&self.directory), "").ok();
    }

    /// An attempt that an election interrupts may or may not count.
    fn create(&self, server: &str, what: &str) {
        until(what, || match self.kubectl(server, &format!("create {what}")) {
            answer if answer.succeeded() => Ok(()),
            answer => Some(answer.err())
                .filter(|text| !text.contains("already exists"))
                .map_or(Ok(()), Err),
        });
    }
}

#[test]
fn a_cluster_of_up_grows_to_three_servers_and_outlives_the_first() {
    let (hosts, vip) = (Hosts::up_to(6), format!("https://{VIP}:6443"));
    let up = hosts.start(2, "up --runtime=none --bind-address=0.0.0.0");
    hosts.create(&url(2), "configmap before");
    drop(up);
    let server = format!("server --vip={VIP} --tls-san=api.test --node-taints=server:NoSchedule");
    let join = |to| format!("{server} --server={} --token-file=h2/server-token", url(to));
    let first = hosts.node(2, &server);
    let lease = "-nkube-system get lease kube-scheduler -o jsonpath=<{.spec.leaseDurationSeconds}>";
    hosts.shows(&url(2), lease, "<120>");
    let (_second, third) = (hosts.node(3, &join(2)), hosts.node(4, &join(3)));
    hosts.shows(&url(2), lease, "<8>");
    let _agent = hosts.node(5, &format!("agent --server={} --token-file=h3/agent-token", url(2)));
    assert!(
        hosts
            .run(6, &join(2).replace("server-token", "agent-token"))
            .err()
            .contains("token of an agent")
    );
    // Neither an administrator nor an agent gets the keys.
    let token = fs::read_to_string(hosts.directory.path().join("h2/agent-token")).expect("written");
    hosts.shows(
        &url(3),
        &format!("--token={} get --raw /coracle/v1/keys", &token[..23]),
        "server token is needed",
    );
    let endpoints = "get endpointslice kubernetes -o jsonpath=<{.endpoints[*].addresses[0]}>";
    hosts.shows(&vip, endpoints, "<198.51.100.2 198.51.100.3 198.51.100.4>");
    let known = hosts.directory.path().join("h5/kubelet.kubeconfig.servers");
    eventually("the agent's list", || {
        fs::read_to_string(&known).is_ok_and(|list| list.contains(".3:"))
    });

    drop(first);
    hosts.create(&url(3), "deployment after --image=coracle/hello:1");
    assert!(hosts.run(2, "up --runtime=none").err().contains("coracle server"));
    let _fourth = hosts.node(6, &format!("{} --replace=h2", join(3)));
    hosts.shows(
        &url(6),
        "--tls-server-name=api.test get configmap before -o name",
        "configmap/before",
    );
    hosts.shows(
        &vip,
        "get pods -o jsonpath={.items[*].spec.nodeName}:{.items[*].status.phase}",
        "h5:Running",
    );
    eventually("the removal", || {
        let answer = hosts.run(4, "server leave");
        answer.succeeded() || answer.err().contains("no such server")
    });
    while third.next_line().is_some() {}
    hosts.shows(&url(3), "get nodes -o jsonpath=<{.items[*].metadata.name}>", "<h3 h5 h6>");
    hosts.shows(&url(3), "get node h6", "control-plane");
    assert!(hosts.run(4, "server").err().contains("was removed"));
}

#[test]
fn encryption_keys_change_once_all_servers_can_follow() {
    const SERVER: &str = "server --encryption-provider-config-automatic-reload";
    let hosts = Hosts::up_to(3);
    let file = |host: usize| hosts.directory.path().join(format!("h{host}/pki/encryption.yaml"));
    let configure = |host: usize, further: &str| {
        let secret = "A".repeat(43);
        let text = format!(
            "{{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{{resources: ['*.*'], \
             providers: [{{aesgcm: {{keys: [{{name: k, secret: '{secret}='}}]}}}}{further}]}}]}}"
        );
        fs::write(file(host), text).expect("written");
    };
    let reports = |part: &str| {
        until(part, || {
            let status = hosts.hosts[0].enter(|| hosts.command(2, "status").output());
            let text = String::from_utf8_lossy(&status.expect("it runs").stdout).into_owned();
            text.contains(part).then_some(()).ok_or(text).inspect_err(|_| std::thread::sleep(PAUSE))
        });
    };
    let last_good = || fs::read_to_string(file(2).with_extension("yaml.last-good")).expect("kept");
    let first = hosts.node(2, SERVER);
    let second = hosts.node(3, &format!("server --server={} --token-file=h2/server-token", url(2)));

    drop(first);
    configure(2, ", {identity: {}}");
    let _first = hosts.node(2, SERVER);
    reports("server h3 lacks aesgcm:v1:k");
    hosts.create(&url(2), "secret generic early");
    hosts.shows(&url(3), "get secrets -o name", "secret/early");

    // The former provider leaves the file too early, and stays in use until the rewrite has ended.
    configure(2, "");
    reports("the former encryption keys stay in use");
    assert!(last_good().contains("identity"));
    drop(second);
    configure(3, ", {identity: {}}");
    let second = hosts.node(3, SERVER);
    eventually("the acceptance of the file", || !last_good().contains("identity"));
    hosts.shows(&url(2), "get secrets -o name", "secret/early");
    assert!(hosts.run(2, "server list").ok().contains(&url(3)["https://".len()..]));

    drop(second);
    fs::remove_file(file(3)).expect("removed");
    let refusal = hosts.run(3, "server --runtime=hollow --node-name=h3").err();
    assert!(refusal.contains("encryption.yaml.last-good"), "{refusal}");
}

/// With a longer election timeout, which is also the time in which a starved leader has to call a lone server.
const PATIENT_SERVER: &str =
    "server --runtime=none --election-timeout=3000 --heartbeat-interval=300";

/// Founds a cluster on host 2, and leaves a copy of its directory from before any other has joined.
fn found_and_copy(hosts: &Hosts, flags: &str) -> Process {
    let line = format!("{PATIENT_SERVER} --node-name=h2{flags}");
    drop(hosts.start(2, &line));
    hosts.shell("cp -a h2 copy");
    hosts.start(2, &line)
}

fn joining(host: usize, flags: &str) -> String {
    format!(
        "{PATIENT_SERVER} --node-name=h{host} --server={} --token-file=copy/server-token{flags}",
        url(2)
    )
}

#[test]
fn servers_whose_old_stores_return_join_again_and_acknowledge_nothing_before() {
    let hosts = Hosts::up_to(4);
    let first = found_and_copy(&hosts, "");
    let [_second, third] = [3, 4].map(|host| hosts.start(host, &joining(host, "")));

    // The disk of `store` is away for one start.
    drop(third);
    hosts.shell("mv h4/store disk; mkdir h4/store");
    drop(hosts.start(4, &joining(4, "")));
    hosts.shell("rm -r h4/store; ln -s ../disk h4/store");
    let _third = hosts.start(4, &joining(4, ""));
    hosts.shell("test -e disk/set-aside-1/member.json");

    // The first machine, which has led, is put back, and starts before the others have a leader.
    hosts.create(&url(3), "configmap order");
    drop(first);
    hosts.shell("rm -r h2; cp -a copy h2");
    let _first = hosts.start(2, PATIENT_SERVER);
    hosts.shell("test -e h2/store/set-aside-1/member.json");
    hosts.shows(&url(2), "get configmap order -o name", "configmap/order");
    eventually("three voters", || hosts.run(3, "server ls").stdout.matches("voter").count() == 2);
}

#[test]
fn the_loser_at_a_witness_joins_again_also_with_a_copy_from_before_the_pair() {
    let hosts = Hosts::up_to(4);
    let flags = " --witness=198.51.100.4:2381";
    let mut first = found_and_copy(&hosts, flags);
    let _second = hosts.start(3, &joining(3, flags));
    // Each round with the stores that the loser has kept after it.
    for (name, change, kept) in [
        ("outvoted", "true", "1"),
        ("outvoted-again", "true", "1 2"),
        ("put-back", "rm -r h2; cp -a copy h2", "1"),
    ] {
        // A new witness, whose only line of this kind is about the present pair.
        let mut witness = Command::new(built("coracle"));
        witness.current_dir(&hosts.directory).args(["witness", "--token-file=copy/witness-token"]);
        witness.args(["--log-level=info", "--data-dir", name]);
        let mut witness = hosts.hosts[2].enter(|| Process::start(witness));
        witness.wait_for_log("either may be lost");
        drop(first);
        // The copy starts at once, before the other server has won.
        if name != "put-back" {
            witness.wait_for_log("goes on alone");
        }
        hosts.shell(change);
        first = hosts.start(2, &format!("{PATIENT_SERVER}{flags}"));
        hosts
            .shell(&format!("for n in {kept}; do test -e h2/store/set-aside-$n/member.json; done"));
        hosts.create(&url(3), &format!("configmap {name}"));
        hosts.shows(&url(2), &format!("get configmap {name} -o name"), "configmap/");
    }
}
