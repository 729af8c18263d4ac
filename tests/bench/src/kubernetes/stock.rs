//! A stock kube-apiserver with its etcd.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use rustls::ClientConfig;
use tempfile::TempDir;

use super::load::Server;
use crate::process::free_ports;

/// The processes, which end when this is dropped.
pub struct Stock {
    children: Vec<Child>,
    directory: TempDir,
}

impl Stock {
    pub async fn start(
        peers: &Path,
        pki: &Path,
        tls: Arc<ClientConfig>,
    ) -> anyhow::Result<(Self, Server)> {
        let directory = tempfile::Builder::new().prefix("coracle-bench-").tempdir_in(".")?;
        let mut stock = Self { children: Vec::new(), directory };
        let ports = free_ports(3)?;
        let (client, peer) =
            (format!("http://127.0.0.1:{}", ports[0]), format!("http://127.0.0.1:{}", ports[1]));
        let started = Instant::now();

        let mut etcd = Command::new(peers.join("etcd"));
        etcd.arg("--data-dir").arg(stock.directory.path().join("etcd"));
        etcd.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        etcd.args(["--listen-peer-urls", &peer]);
        stock.spawn(etcd)?;

        let mut apiserver = Command::new(peers.join("kube-apiserver"));
        apiserver.args(["--etcd-servers", &client, "--secure-port", &ports[2].to_string()]).args([
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--authorization-mode=Node,RBAC",
            "--service-cluster-ip-range=10.96.0.0/12",
            "--service-account-issuer=https://kubernetes.default.svc",
        ]);
        for (flag, file) in [
            ("--tls-cert-file", "apiserver.crt"),
            ("--tls-private-key-file", "apiserver.key"),
            ("--client-ca-file", "ca.crt"),
            ("--service-account-key-file", "sa.pub"),
            ("--service-account-signing-key-file", "sa.key"),
        ] {
            apiserver.arg(flag).arg(pki.join(file));
        }
        stock.spawn(apiserver)?;

        let pids = stock.children.iter().map(Child::id).collect();
        let server =
            Server { host: format!("127.0.0.1:{}", ports[2]), tls, pids, ready: Duration::ZERO };
        let log =
            || std::fs::read_to_string(stock.directory.path().join("log")).unwrap_or_default();
        server.until_served("/readyz", Duration::from_millis(20)).await.with_context(log)?;
        Ok((stock, Server { ready: started.elapsed(), ..server }))
    }

    fn spawn(&mut self, mut command: Command) -> anyhow::Result<()> {
        let log =
            File::options().create(true).append(true).open(self.directory.path().join("log"))?;
        let child = command.stderr(log).spawn();
        let program = command.get_program().display();
        self.children.push(
            child.with_context(|| {
                format!("cannot run {program}: tests/trials/peers/build makes it")
            })?,
        );
        Ok(())
    }
}

impl Drop for Stock {
    fn drop(&mut self) {
        for child in &mut self.children {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
