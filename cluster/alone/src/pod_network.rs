//! `coracle network`, also under the name `flanneld`: the pod network between hosts alone.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::ArgAction;
use client::https::Kubeconfig;
use local::address::advertised_address;
use local::node_name::host_name;
use network::overlay::{SubnetEnv, Underlay};
use pod_network::kubernetes::Cluster;
use pod_network::{Config, Role};
use run_process::host::signals::Signals;
use serde_json::json;
use settings::api::etcd::EtcdOptions;
use tokio_util::sync::CancellationToken;

#[derive(Debug, clap::Args)]
pub struct Options {
    /// Take ranges from Nodes, not from etcd
    #[arg(long, requires = "kubeconfig_file",
        conflicts_with_all = ["etcd_endpoints", "etcd_prefix", "etcd_cafile", "etcd_certfile"])]
    kube_subnet_mgr: bool,
    /// Kubeconfig for --kube-subnet-mgr
    #[arg(long, value_name = "FILE", requires = "kube_subnet_mgr")]
    kubeconfig_file: Option<PathBuf>,
    /// Name of this host's Node [default: this host's]
    #[arg(long, value_name = "NAME", env = "NODE_NAME")]
    node_name: Option<String>,
    /// net-conf.json [default: that of the ConfigMap kube-flannel/kube-flannel-cfg]
    #[arg(long, value_name = "FILE", requires = "kubeconfig_file")]
    net_config_path: Option<PathBuf>,
    /// URLs of etcd, separated by commas
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://127.0.0.1:2379",
        value_parser = settings::api::etcd::endpoint)]
    etcd_endpoints: Vec<String>,
    /// Prefix of the configuration and the leases in etcd
    #[arg(long, value_name = "PATH", default_value = "/coreos.com/network")]
    etcd_prefix: String,
    /// CA certificates that verify etcd [default: the system's]
    #[arg(long, value_name = "FILE")]
    etcd_cafile: Option<PathBuf>,
    /// Client certificate for etcd
    #[arg(long, value_name = "FILE", requires = "etcd_keyfile")]
    etcd_certfile: Option<PathBuf>,
    /// Key of --etcd-certfile
    #[arg(long, value_name = "FILE", requires = "etcd_certfile")]
    etcd_keyfile: Option<PathBuf>,
    /// Interface to other hosts; of several, the first that exists [default: that of the default route]
    #[arg(long, value_name = "NAME|IP")]
    iface: Vec<String>,
    /// Address at which other hosts reach this one [default: that of the interface]
    #[arg(long, value_name = "IP")]
    public_ip: Option<Ipv4Addr>,
    /// Masquerade what pods send beyond the pod network
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_value_t = false, default_missing_value = "true", action = ArgAction::Set)]
    ip_masq: bool,
    /// File that tells CNI plugins this host's range
    #[arg(long, value_name = "FILE", default_value = SubnetEnv::PATH)]
    subnet_file: PathBuf,
    /// Password of BGP sessions (TCP-MD5)
    #[arg(long, value_name = "FILE")]
    bgp_password_file: Option<PathBuf>,
    /// Write 10-flannel.conflist there, for the CNI plugins `coracle` and `portmap`
    #[arg(long, value_name = "DIR")]
    cni_conf_dir: Option<PathBuf>,
}

pub fn run(options: &Options) -> anyhow::Result<()> {
    anyhow::ensure!(
        run_process::host::rootless::is_root(),
        "routes and interfaces need root: run it with sudo"
    );
    local::wait::runtime()?.block_on(async {
        let (mut signals, stop) = (Signals::install()?, CancellationToken::new());
        let signalled = stop.clone();
        base::task::spawn(async move {
            signals.next().await;
            signalled.cancel();
        });
        serve(options, stop).await
    })
}

async fn serve(options: &Options, stop: CancellationToken) -> anyhow::Result<()> {
    let config = options.config();
    Underlay::find(&config.interfaces).await.context("choose another --iface")?;
    if let Some(directory) = &options.cni_conf_dir {
        write_conflist(directory, &options.subnet_file)?;
    }
    if let Some(kubeconfig) = &options.kubeconfig_file {
        let client = Kubeconfig::read(kubeconfig)?.client("flanneld")?;
        let node_name = options.node_name.clone().unwrap_or_else(host_name);
        let cluster =
            Cluster { client, node_name, external_ip: None, file: options.net_config_path.clone() };
        pod_network::kubernetes::run(config, cluster, stop).await;
    } else if let Some(store) = stop.run_until_cancelled(options.etcd().reach()).await {
        let store = store.context("cannot use the etcd of --etcd-endpoints")?;
        pod_network::etcd::run(config, &*store, &options.etcd_prefix, stop.clone()).await;
    }
    Ok(())
}

impl Options {
    fn config(&self) -> Config {
        let interfaces = match self.iface.is_empty() {
            true => vec![advertised_address(Ipv4Addr::UNSPECIFIED.into()).to_string()],
            false => self.iface.clone(),
        };
        let role = Role::Daemon { masquerades: self.ip_masq };
        Config {
            role,
            interfaces,
            public_ip: self.public_ip,
            subnet_file: self.subnet_file.clone(),
            bgp_password_file: self.bgp_password_file.clone(),
        }
    }

    fn etcd(&self) -> EtcdOptions {
        EtcdOptions {
            etcd_servers: self.etcd_endpoints.clone(),
            etcd_cafile: self.etcd_cafile.clone().map(settings::kinds::Input),
            etcd_certfile: self.etcd_certfile.clone().map(settings::kinds::Input),
            etcd_keyfile: self.etcd_keyfile.clone().map(settings::kinds::Input),
            etcd_prefix: self.etcd_prefix.clone(),
        }
    }
}

fn write_conflist(directory: &Path, subnet_file: &Path) -> anyhow::Result<()> {
    let plugins = [
        json!({"type": "coracle", "subnetFile": std::path::absolute(subnet_file)?.to_string_lossy()}),
        json!({"type": "portmap", "capabilities": {"portMappings": true}}),
    ];
    let list = json!({"name": "cbr0", "cniVersion": "1.0.0", "plugins": plugins});
    Ok(certs::write_public(
        &directory.join("10-flannel.conflist"),
        format!("{list:#}\n").as_bytes(),
    )?)
}
