//! A cluster of three hosts, made and taken apart with kubeadm's commands.

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use tests::{Answer, Namespace, Shell, built, eventually, kubectl, openssl, run};

const CONFIG: &str = "
apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
apiServer: {certSANs: [api.example.com]}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 17
";

struct Host {
    network: Namespace,
    directory: TempDir,
}

impl Host {
    fn new(number: u8) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        std::os::unix::fs::symlink(built("coracle"), directory.path().join("kubeadm"))
            .expect("a link");
        fs::write(directory.path().join("config"), CONFIG).expect("written");
        Self { network: Namespace::host(number), directory }
    }

    fn kubeadm(&self, line: &str) -> Answer {
        let mut command = Command::new(self.directory.path().join("kubeadm"));
        command.args(line.trim().trim_start_matches("kubeadm ").split(' '));
        command.current_dir(&self.directory).env("CORACLE_DATA_DIR", "data");
        self.network.enter(|| run(&mut command, ""))
    }

    fn start(&self, line: &str, name: &str) -> Answer {
        self.kubeadm(&format!("{} --node-name {name} -- --runtime hollow", line.trim()))
    }

    /// From another host, with the kubeconfig that `init` names.
    fn nodes(&self, path: &str) -> String {
        let (directory, output) = (self.directory.path(), format!("-o=jsonpath={path}"));
        run(
            &mut kubectl(
                &directory.join("data/super-admin.conf"),
                directory,
                &["get", "nodes", &output],
            ),
            "",
        )
        .stdout
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kubeadm("reset -f --skip-phases remove-etcd-member");
    }
}

#[test]
fn hosts_join_by_the_printed_commands_and_leave_by_reset() {
    let (first, second) = (Host::new(11), Host::new(12));
    let worker = Host::new(13);
    let printed = first.start("init --config config --upload-certs", "a").ok();
    assert!(first.start("init", "a").err().contains("has a cluster already"));
    let mut names = openssl(&["x509", "-noout", "-text", "-in", "data/pki/apiserver.crt"]);
    assert!(run(names.current_dir(&first.directory), "").ok().contains("api.example.com"));

    let as_server =
        printed.lines().find(|line| line.contains("--control-plane")).expect("a command");
    let as_worker = first.kubeadm("token create --print-join-command").ok();
    let spoiled = |line: &str| format!("{}{:064}", &line[..line.len() - 64], 0);
    assert!(worker.start(&spoiled(as_worker.trim()), "c").err().contains("does not match"));
    assert!(second.start(&spoiled(as_server), "b").err().contains("--certificate-key"));
    assert!(worker.start(&as_worker, "a").err().contains("has a ready node"));
    worker.start(&as_worker, "c").ok();
    second.start(as_server, "b").ok();
    eventually("the worker's configuration", || {
        first.nodes("{.items[2].status.capacity.pods}") == "17"
    });
    eventually("two tainted servers", || {
        first.nodes("{..taints[*].key}").matches("control-plane").count() == 2
    });

    assert!(second.kubeadm("reset").err().contains("nothing was changed"));
    second.kubeadm("reset -f").ok();
    eventually("a quorum without the second", || first.nodes("{.items[*].metadata.name}") == "a c");
    for host in [&second, &worker, &first] {
        host.kubeadm("reset -f").ok();
        let left = Vec::from_iter(host.directory.path().join("data").read_dir().expect("it stays"));
        assert!(left.is_empty(), "the table of the layout lacks {left:?}");
    }
}

#[test]
fn the_sub_phase_of_the_api_servers_certificate_adds_a_name() {
    let host = Host::new(11);
    host.kubeadm("init phase certs all").ok();
    host.kubeadm("init phase certs apiserver --apiserver-cert-extra-sans new.example.com").ok();
    let mut names = openssl(&["x509", "-noout", "-text", "-in", "data/pki/apiserver.crt"]);
    assert!(run(names.current_dir(&host.directory), "").ok().contains("new.example.com"));
}

#[test]
fn volumes_stay_through_a_reset_while_their_cluster_goes_on() {
    let first = Host::new(11);
    let printed = first.start("init --upload-certs", "a").ok();
    let as_server =
        printed.lines().find(|line| line.contains("--control-plane")).expect("a command");
    let as_worker = first.kubeadm("token create --print-join-command").ok();
    let write_rows = |host: &Host| {
        let volume = host.directory.path().join("data/volumes/pvc-1-2-3-4-5");
        fs::create_dir_all(&volume).expect("created");
        fs::write(volume.join("rows"), "").expect("written");
        volume.join("rows")
    };
    for (number, name, join) in [(12, "b", as_worker.as_str()), (13, "c", as_server)] {
        let host = Host::new(number);
        host.start(join, name).ok();
        let rows = write_rows(&host);
        let reset = host.kubeadm("reset -f");
        assert!(
            rows.exists() && reset.stderr.contains("volumes stays"),
            "{name}: {}",
            reset.stderr
        );
        host.kubeadm("reset -f").ok();
        // Not even a cluster of its own in that directory takes them along.
        host.start("init", name).ok();
        host.kubeadm("reset -f").ok();
        assert!(rows.exists(), "{name}");
    }
    let rows = write_rows(&first);
    first.kubeadm("reset -f").ok();
    assert!(!rows.exists(), "the only server has taken the cluster along");
}

/// Upstream's `kubeadm reset` empties the directory that this path leads to.
#[test]
fn a_workers_data_is_not_behind_the_kubelets_path() {
    let shell = Shell::new();
    let server = Host::new(11);
    let worker = Namespace::host(12);
    server.start("init", "a").ok();
    let line =
        server.kubeadm("token create --print-join-command").ok().replace("kubeadm ", "coracle ");
    worker.enter(|| {
        shell.ok(&format!("{} --node-name b -- --runtime hollow", line.trim()));
        let seen = shell.run(
            "ls /var/lib/kubelet/ | xargs; test -f /var/lib/kubelet/pki/kubelet-client-current.pem",
        );
        shell.ok("coracle reset -f; test ! -e /var/lib/kubelet");
        assert_eq!(seen.ok().trim(), "config.yaml kubeadm-flags.env pki seccomp");
    });
}
