//! The certificates of a cluster at its start.

use std::net::IpAddr;
use std::sync::Arc;

use anyhow::Context;
use certs::HostNames;
use certs::cluster::Settings as PkiSettings;
use settings::cluster::Settings;

use super::directory::DataDir;

pub use super::rotation::PkiConfig;
use super::rotation::{PkiStatus, Rotation};
use super::tls::Tls;
use run_process::host::sudo_user::KubeconfigCopy;

pub struct Pki {
    pub rotation: Rotation,
    pub status: PkiStatus,
    pub tls: Arc<Tls>,
}

impl Pki {
    /// `server` is the URL in the administrator's kubeconfig.
    pub fn config(
        options: &Settings,
        data_dir: &DataDir,
        node_address: IpAddr,
        server: String,
    ) -> PkiConfig {
        PkiConfig {
            pki: data_dir.pki(),
            host: HostNames {
                node_name: options.host.name.clone(),
                addresses: vec![options.bind_address(), node_address],
                service_address: Some(options.service_ranges.get().first()),
            },
            settings: settings(options),
            kubeconfig: data_dir.kubeconfig(),
            kubeconfig_copy: KubeconfigCopy::for_sudo_user(data_dir.path()),
            kubeconfig_output: options.host.kubeconfig.clone(),
            server,
            protocol: options.containers.hardening.tls.protocol(),
            due_steps: Default::default(),
        }
    }

    /// Completes the files on another thread, which begins before the result is awaited.
    pub fn start(config: PkiConfig) -> impl Future<Output = anyhow::Result<Self>> {
        let preparing = base::task::spawn_blocking(move || {
            let (pki, protocol) = (config.pki.clone(), config.protocol.clone());
            let (rotation, status) =
                Rotation::start(config).context("cannot prepare the certificates")?;
            let tls = Arc::new(Tls::open(&pki, &protocol).context("cannot use the certificates")?);
            Ok(Self { rotation, status, tls })
        });
        async { preparing.await.context("the creation of certificates was interrupted")? }
    }
}

fn settings(options: &Settings) -> PkiSettings {
    let span = |lifetime: std::time::Duration| {
        time::Duration::seconds(i64::try_from(lifetime.as_secs()).unwrap_or(i64::MAX))
    };
    let domain = options.parts.kubelet.cluster_domain.as_ref();
    let domain = domain.filter(|domain| *domain != dns::addon::DOMAIN);
    let in_domain = domain.map(|domain| format!("kubernetes.default.svc.{domain}"));
    PkiSettings {
        key_algorithm: options.key_algorithm,
        leaf_lifetime: span(options.cert_lifetime),
        authority_lifetime: span(options.ca_lifetime),
        api_names: options
            .tls_san
            .iter()
            .chain(&options.host.api_names)
            .cloned()
            .chain(options.network.node_external_ip.iter().map(ToString::to_string))
            .chain(in_domain)
            .collect(),
        // The first isolated control plane begins a rollover for all of them.
        shares_authorities: options.host.is_server && !run_process::inside::is_first(),
        ..PkiSettings::default()
    }
}
