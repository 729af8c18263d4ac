//! Flags of `coracle apiserver`, with the names and defaults of kube-apiserver's.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use apiserver::ServiceRanges;
use certs::PairFiles;
use clap::Parser;
use local::address::advertised_address;
use local::exit::Usage;

use super::access::FrontProxyOptions;
use super::etcd::EtcdOptions;
use super::features::FeatureOptions;
use super::insecure_port::InsecurePort;
use crate::declaration::Declared;
use crate::logging::LogOptions;
use crate::tls::pair;

#[derive(Clone, Debug, Declared)]
// As with Go's flags, the last value counts.
#[command(args_override_self = true)]
#[setting(scope = EachNode)]
pub struct Options {
    #[command(flatten)]
    pub etcd: EtcdOptions,
    /// Address to listen on
    #[arg(long, value_name = "IP", default_value = "0.0.0.0")]
    #[setting(topic = Listeners, common(ApiServer))]
    pub bind_address: IpAddr,
    /// Port to listen on, 0 for a free one
    #[arg(long, value_name = "P", default_value_t = 6443)]
    #[setting(topic = Listeners, common(ApiServer))]
    pub secure_port: u16,
    #[command(flatten)]
    pub insecure: InsecurePort,
    #[command(flatten)]
    pub features: FeatureOptions,
    /// Address at which nodes and pods reach this server [default: --bind-address, or that of the
    /// default route]
    #[arg(long, value_name = "IP")]
    #[setting(topic = Listeners, common(ApiServer))]
    pub advertise_address: Option<IpAddr>,
    /// Serving certificate [default: a self-signed one in --cert-dir]
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    #[setting(topic = Certificates)]
    pub tls_cert_file: Option<PathBuf>,
    /// Key of --tls-cert-file
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    #[setting(topic = Certificates)]
    pub tls_private_key_file: Option<PathBuf>,
    #[command(flatten)]
    pub tls: crate::tls::TlsSettings,
    /// Directory of the self-signed certificate
    #[arg(long, value_name = "DIR", default_value = "/var/run/kubernetes")]
    #[setting(topic = Certificates, common(ApiServer))]
    pub cert_dir: PathBuf,
    /// CA certificates that verify client certificates; without them only tokens are known
    #[arg(long, value_name = "FILE")]
    #[setting(topic = Certificates)]
    pub client_ca_file: Option<PathBuf>,
    /// Key that signs service-account tokens [default: one that ends with the process]
    #[arg(long, value_name = "FILE")]
    #[setting(topic = Access)]
    pub service_account_signing_key_file: Option<PathBuf>,
    /// Additional keys with which service-account tokens are verified; may be repeated
    #[arg(long, value_name = "FILE", requires = "service_account_signing_key_file")]
    #[setting(topic = Access)]
    pub service_account_key_file: Vec<PathBuf>,
    /// Range of Service addresses; for dual stack one of each family, the default family first
    #[arg(long, value_name = "CIDR[,CIDR]", default_value = "10.0.0.0/24")]
    #[setting(topic = Network, common(ApiServer))]
    pub service_cluster_ip_range: ServiceRanges,
    /// Client certificate for kubelets; without it logs cannot be read
    #[arg(long, value_name = "FILE", requires = "kubelet_client_key")]
    #[setting(topic = Certificates)]
    pub kubelet_client_certificate: Option<PathBuf>,
    /// Key of --kubelet-client-certificate
    #[arg(long, value_name = "FILE", requires = "kubelet_client_certificate")]
    #[setting(topic = Certificates)]
    pub kubelet_client_key: Option<PathBuf>,
    /// Client certificate for aggregated APIs, which trust the user in its requests' headers
    #[arg(long, value_name = "FILE", requires = "proxy_client_key_file")]
    #[setting(topic = Certificates)]
    pub proxy_client_cert_file: Option<PathBuf>,
    /// Key of --proxy-client-cert-file
    #[arg(long, value_name = "FILE", requires = "proxy_client_cert_file")]
    #[setting(topic = Certificates)]
    pub proxy_client_key_file: Option<PathBuf>,
    /// CA certificates that verify kubelets [default: any certificate is accepted]
    #[arg(long, value_name = "FILE")]
    #[setting(topic = Certificates)]
    pub kubelet_certificate_authority: Option<PathBuf>,
    #[command(flatten)]
    pub api: super::ApiSettings,
    #[command(flatten)]
    pub front_proxy: FrontProxyOptions,
}

impl Options {
    /// Refuses combinations of flags that clap cannot detect.
    pub fn check(&self) -> Result<(), Usage> {
        self.api.check()?;
        if !self.etcd.is_external() {
            return Err(Usage(
                "--etcd-servers is needed, as in --etcd-servers=https://127.0.0.1:2379; `coracle up` \
                 has a store of its own"
                    .to_owned(),
            ));
        }
        if self.secure_port != 0 && self.secure_port == self.insecure.insecure_port {
            let port = self.secure_port;
            return Err(Usage(format!("--secure-port and --insecure-port are both {port}")));
        }
        let range = self.service_cluster_ip_range.primary();
        if range.addr().is_ipv6() && self.advertised(0).is_ipv4() {
            return Err(Usage(format!(
                "the Service kubernetes is in {range} and needs an IPv6 endpoint: set --advertise-address"
            )));
        }
        Ok(())
    }

    /// Address of this server in the endpoints of the Service `kubernetes`.
    pub fn advertised(&self, port: u16) -> SocketAddr {
        let ip = self.advertise_address.unwrap_or_else(|| advertised_address(self.bind_address));
        SocketAddr::new(ip, port)
    }

    /// Certificate and key given by flags, or else those in `--cert-dir`.
    pub fn serving_pair(&self) -> PairFiles {
        let file = |suffix: &str| self.cert_dir.join(format!("apiserver.{suffix}"));
        pair(&self.tls_cert_file, &self.tls_private_key_file)
            .unwrap_or_else(|| PairFiles { certificate: file("crt"), key: file("key") })
    }

    pub fn proxy_client_pair(&self) -> Option<PairFiles> {
        pair(&self.proxy_client_cert_file, &self.proxy_client_key_file)
    }

    pub fn kubelet_client_pair(&self) -> Option<PairFiles> {
        pair(&self.kubelet_client_certificate, &self.kubelet_client_key)
    }
}

/// Command line under the name `kube-apiserver`.
#[derive(Debug, Parser)]
#[command(name = "kube-apiserver", version, about = "Serve the Kubernetes API on an external etcd")]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(flatten)]
    pub options: Options,
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::{Cli, *};

    fn parse(arguments: &[&str]) -> Result<Options, String> {
        let cli = Cli::try_parse_from(std::iter::once(&"kube-apiserver").chain(arguments))
            .map_err(|error| error.to_string())?;
        cli.options.check().map_err(|error| error.0)?;
        Ok(cli.options)
    }

    #[test]
    fn flags_are_upstreams() {
        let etcd = "--etcd-servers=http://127.0.0.1:2379";
        let options = parse(&[
            etcd,
            "--service-cluster-ip-range=10.96.0.0/12",
            "--service-node-port-range=1-2",
            "--service-node-port-range=30000+10",
            "--etcd-servers=http://127.0.0.1:2380",
            "--etcd-compaction-interval=0",
            "--advertise-address=192.0.2.1",
        ]);
        let options = options.expect("accepted");
        assert_eq!(options.api.service_node_port_range, 30_000..=30_010);
        assert_eq!(options.etcd.etcd_servers.len(), 2, "lists grow");
        assert!(options.api.etcd_compaction_interval.is_zero());
        assert_eq!(options.advertised(7), SocketAddr::from(([192, 0, 2, 1], 7)));
        for (arguments, part) in [
            (&[][..], "--etcd-servers"),
            (&[etcd, "--service-cluster-ip-range=fd00::/108"], "--advertise-address"),
            (&[etcd, "--service-cluster-ip-range=10.0.0.0/7"], "/8"),
            (&[etcd, "--service-node-port-range=9-1"], "30000-32767"),
            (&[etcd, "--tls-cert-file=a"], "--tls-private-key-file"),
            (&[etcd, "--kubelet-client-key=a"], "--kubelet-client-certificate"),
            (&[etcd, "--service-account-key-file=a"], "--service-account-signing-key-file"),
            (&[etcd, "--secure-port=7", "--insecure-port=7"], "--insecure-port"),
            (&[etcd, "--min-request-timeout=0"], "--min-request-timeout"),
            (&[etcd, "--request-timeout=0"], "--request-timeout"),
            (&[etcd, "--tls-min-version=VersionTLS11"], "VersionTLS12"),
            (
                &[etcd, "--enable-admission-plugins=EventRateLimit"],
                "--admission-control-config-file",
            ),
            (&[etcd, "--sideways"], "--sideways"),
        ] {
            let refusal = parse(arguments).expect_err("refused");
            assert!(refusal.contains(part), "{arguments:?}: {refusal}");
        }
    }
}
