//! The checks of a whole configuration, which `init`, `join` and `config validate` share.

use std::path::Path;

use anyhow::{bail, ensure};
use findings::{Findings, Refusals};
use ipnet::IpNet;
use objects::fields::{flag, has, items, text};
use serde_json::{Value, json};

use super::fields::{self, Check};
use super::migrate::take;
use super::{Configuration, Role, defaults, set, texts, values, yaml};
use crate::kubeadm::{init, join, phases, translate};

impl Configuration {
    /// Refuses all that cannot be honoured, or prints the warning.
    pub fn checked(mut self) -> anyhow::Result<Self> {
        let mut findings = std::mem::take(&mut self.findings);
        if self.role == Role::Join {
            findings.check("", check_discovery(&self.node["discovery"]));
        }
        fields::check(&mut self.node, Check::Values, &mut findings);
        fields::check(&mut self.cluster, Check::Values, &mut findings);
        if self.role == Role::Init {
            self.take_proxy_phase();
        }
        self.check_cluster(&mut findings);
        self.check_components(&mut findings);
        if findings.has_refusals() {
            // The commands would find these at the next attempt.
            self.rehearse(&mut findings);
        }
        if let Some(warning) = findings.finish()?.warning() {
            eprintln!("warning: {}", local::output::error_text(&warning));
        }
        if !has(&self.kubelet, "clusterDNS") {
            self.kubelet["clusterDNS"] = json!([self.dns_address()?]);
        }
        let domain = text(&self.cluster, "networking.dnsDomain");
        if !domain.is_empty() && self.kubelet["clusterDomain"] == dns::addon::DOMAIN {
            self.kubelet["clusterDomain"] = domain.into();
        }
        self.cluster["kubernetesVersion"] = defaults::cluster()["kubernetesVersion"].take();
        Ok(self)
    }

    /// Finds what `init` or `join` would before it changes anything.
    pub fn validate(self) -> anyhow::Result<()> {
        let mut findings = Findings::default();
        self.checked()?.rehearse(&mut findings);
        Ok(findings.finish().map(drop)?)
    }

    /// The further checks of `init` and `join` before their first phase.
    fn rehearse(&self, findings: &mut Findings) {
        let skipped = texts(&self.node, "skipPhases");
        let chosen = match self.role {
            Role::Init => phases::select(init::PHASES, None, &skipped).map(drop),
            Role::Join => phases::select(join::PHASES, None, &skipped).map(drop),
        };
        findings.check("skipPhases", chosen);
        match translate::command(self, &[]).map_err(anyhow::Error::downcast::<Refusals>) {
            Ok(_) => {}
            Err(Ok(refusals)) => findings.include("", refusals.into()),
            Err(Err(error)) => findings.refuse("", format!("{error:#}")),
        }
    }

    /// The proxy is no phase here, but a setting that joining nodes follow.
    fn take_proxy_phase(&mut self) {
        let skipped = texts(&self.node, "skipPhases").into_iter();
        let (proxy, others): (Vec<&str>, Vec<&str>) =
            skipped.partition(|phase| *phase == "addon/kube-proxy");
        if !proxy.is_empty() {
            set(&mut self.cluster, "proxy.disabled", true.into());
            self.node["skipPhases"] = json!(others);
        }
    }

    fn check_cluster(&mut self, findings: &mut Findings) {
        if has(&self.cluster, "etcd.external") && !self.has_external_etcd() {
            findings
                .refuse("ClusterConfiguration.etcd.external.endpoints", "at least one is needed");
            take(&mut self.cluster, "etcd.external");
        }
        if values::age(text(&self.cluster, "kubernetesVersion")) != Some(0) {
            let own = apiserver::GIT_VERSION;
            findings
                .ignore(format!("ClusterConfiguration.kubernetesVersion (this binary is {own})"));
        }
        let Some(services) = findings.check("", self.service_ranges()) else { return };
        let field = "networking.podSubnet";
        let overlapped = text(&self.cluster, field).split(',').find_map(|pods| {
            let pods: IpNet = pods.trim().parse().ok()?;
            services.iter().find(|range| pods.contains(range) || range.contains(&pods))
        });
        if let Some(range) = overlapped {
            let reason =
                format!("it overlaps networking.serviceSubnet, {range}; change one of them");
            findings.refuse(format!("ClusterConfiguration.{field}"), reason);
            take(&mut self.cluster, field);
        }
    }

    fn check_components(&self, findings: &mut Findings) {
        if !self.proxy.is_null() && !flag(&self.cluster, "proxy.disabled") {
            let mut own = Findings::default();
            proxy::config::Config::of_nodes(&yaml(&self.proxy), &mut own);
            findings.include("KubeProxyConfiguration", own);
        }
        if self.kubelet == defaults::kubelet() {
            return;
        }
        let mut own = Findings::default();
        // The file that it names is one of the workers.
        let document = objects::patch::merge(&self.kubelet, &json!({"resolvConf": null}));
        settings::kubelet::config_file::arguments(&document, Path::new("/"), &[], &mut own);
        match own.finish() {
            Ok(ignored) => findings.include("KubeletConfiguration", ignored.into()),
            // Stock kubelets may join too, and they may honour it.
            Err(refusals) => {
                eprintln!(
                    "warning: only upstream workers can join with this KubeletConfiguration: {refusals}"
                )
            }
        }
    }
}

fn check_discovery(discovery: &Value) -> anyhow::Result<()> {
    let by_token = &discovery["bootstrapToken"];
    if !text(discovery, "file.kubeConfigPath").is_empty() {
        ensure!(
            by_token.is_null(),
            "--discovery-file names the server and its CA: leave out HOST:PORT and the discovery token"
        );
    } else if text(by_token, "token").is_empty() || text(by_token, "apiServerEndpoint").is_empty() {
        bail!(
            "HOST:PORT and --token are needed, or --discovery-file, or in a file discovery.bootstrapToken with apiServerEndpoint and token; `token create --print-join-command` on a server prints them"
        );
    } else if items(by_token, "caCertHashes").is_empty()
        && !flag(by_token, "unsafeSkipCAVerification")
    {
        bail!(
            "--discovery-token-ca-cert-hash is needed, or --discovery-token-unsafe-skip-ca-verification; a file has discovery.bootstrapToken.caCertHashes or unsafeSkipCAVerification"
        );
    }
    Ok(())
}
