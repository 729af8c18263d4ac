//! kubeadm's configuration for a cluster's settings.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use anyhow::Context;
use certs::x509::Certificate;
use controller_manager::{CLUSTER_CIDR_ANNOTATION, IPV6_CIDR_ANNOTATION};
use local::data_dir::{self, Entry};
use objects::fields::{entry, items, text};
use serde_json::{Value, json};
use settings::api::ApiSettings;
use settings::controllers::ControllerSettings;
use settings::flags::declares;
use settings::kinds::Kind;
use settings::kubelet::upstream::Setting;
use settings::moved::Moved;
use settings::{Key, Record, key, keys};

use crate::kubeadm::config::{documents, texts, yaml};
use crate::moving::ENCRYPTION;
use crate::moving::objects::Objects;

pub const CLIENT_AUTHORITIES: &str = "client-ca.crt";
const PKI: &str = "/etc/kubernetes/pki";
const VERSION: &str = "kubeadm.k8s.io/v1beta4";

pub struct Configuration {
    pub text: String,
    pub node: String,
    pub address: IpAddr,
    /// The settings that it lacks.
    pub left: Vec<String>,
}

/// The flags of one of upstream's programs, and the directories that they name, each with true if it is written to.
#[derive(Default)]
struct Program {
    arguments: Vec<Value>,
    directories: BTreeSet<(String, bool)>,
}

impl Program {
    fn add(&mut self, name: &str, value: &str) {
        self.arguments.push(json!({"name": name, "value": value}));
    }

    fn carry(&mut self, name: &str, kind: Kind, items: &[String]) {
        match (name, items) {
            (_, []) => self.add(name, "true"),
            ("oidc-required-claim", _) => items.iter().for_each(|item| self.add(name, item)),
            _ => self.add(name, &items.join(",")),
        }
        let paths = items.iter().filter(|item| kind.is_path() && item.starts_with('/'));
        self.directories.extend(paths.map(|path| {
            (base::file::parent(Path::new(path)).display().to_string(), kind == Kind::Output)
        }));
    }

    fn section(&self) -> Value {
        let needed = self.directories.iter().filter(|(path, is_written)| {
            *is_written || !self.directories.contains(&(path.clone(), true))
        });
        let volumes = needed.enumerate().map(|(index, (path, is_written))| {
            json!({"name": format!("files-{index}"), "hostPath": path, "mountPath": path, "readOnly": !is_written, "pathType": "DirectoryOrCreate"})
        });
        json!({"extraArgs": self.arguments, "extraVolumes": Value::from_iter(volumes)})
    }
}

/// False for a setting that the export has in another form, or that only tells how Coracle is started.
fn needs_flag(key: Key) -> bool {
    key.declaration().is_none_or(|setting| !setting.has_no_export_flag)
}

impl Configuration {
    pub fn of(
        record: &Record,
        data_dir: &Path,
        objects: &Objects,
        has_further_clients: bool,
    ) -> anyhow::Result<Self> {
        let (values, pki) = (&record.values, Entry::Pki.at(data_dir));
        let name = data_dir::server_name(data_dir)
            .or(data_dir::node_name(data_dir))
            .unwrap_or_else(local::node_name::host_name);
        let node = objects.get(&format!("minions/{name}"))?.unwrap_or_default();
        let internal = items(&node, "status.addresses")
            .iter()
            .find(|one| one["type"] == "InternalIP")
            .map(|one| text(one, "address"));
        let address =
            values.get(key!("advertise-address")).or(internal).and_then(|text| text.parse().ok());
        let address = address.unwrap_or_else(|| {
            local::address::advertised_address(std::net::Ipv4Addr::UNSPECIFIED.into())
        });
        let ([mut api, mut controllers, mut scheduler, mut kubelet], mut left) =
            (<[Program; 4]>::default(), Vec::new());
        for (key, kind, items) in values.entries().filter(|(key, ..)| needs_flag(*key)) {
            let name = key.name();
            match key {
                // kubeadm's probes and joins are anonymous.
                _ if keys!["memory-budget", "anonymous-auth"].contains(&key) => {
                    left.push(name.to_owned())
                }
                _ if key == key!("scheduler-config") => scheduler.carry("config", kind, items),
                _ if key == key!("controller-manager-bind-address") => {
                    controllers.carry("bind-address", kind, items)
                }
                _ if key == key!("scheduler-bind-address") => {
                    scheduler.carry("bind-address", kind, items)
                }
                _ if key == key!("bind-address") || declares::<ApiSettings>(name) => {
                    api.carry(name, kind, items)
                }
                _ if declares::<ControllerSettings>(name) => controllers.carry(name, kind, items),
                _ if is_kubelet_flag(name) => kubelet.carry(name, kind, items),
                _ => left.push(name.to_owned()),
            }
        }
        add_credentials(&mut api, record, &pki, has_further_clients)?;
        let mut cluster = json!({
            "apiVersion": VERSION,
            "kind": "ClusterConfiguration",
            "kubernetesVersion": format!("v{}.0", record.version().unwrap_or(kubernetes::Minor::NEWEST)),
            "networking": networking(record, data_dir, objects, &node)?,
            "proxy": {"disabled": values.has(key!("no-proxy"))},
            "apiServer": api.section(),
            "controllerManager": controllers.section(),
            "scheduler": scheduler.section(),
        });
        let certificate =
            Certificate::from_pem(&base::textfile::read(&pki.join("apiserver.crt"))?)?;
        cluster["apiServer"]["certSANs"] = Moved::of_certificate(&certificate).names.into();
        let former =
            published(objects, "kubeadm-config", "ClusterConfiguration")?.unwrap_or_default();
        for field in ["clusterName", "controlPlaneEndpoint", "imageRepository"] {
            // The virtual address ends with Coracle.
            let is_gone = field == "controlPlaneEndpoint" && values.has(key!("vip"));
            if !is_gone && !text(&former, field).is_empty() {
                cluster[field] = former[field].clone();
            }
        }
        let mut of_kubelets = published(objects, "kubelet-config", "kubelet")?;
        // It is the default of Coracle's `init`, and upstream would approve none of the requests.
        if let Some(Value::Object(fields)) =
            of_kubelets.as_mut().filter(|_| !Entry::Imported.at(data_dir).exists())
        {
            fields.remove("serverTLSBootstrap");
        }
        let port = values
            .get(key!("secure-port"))
            .and_then(|port| port.parse::<u16>().ok())
            .filter(|port| *port != 0);
        let init = json!({
            "apiVersion": VERSION,
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": address, "bindPort": port.unwrap_or(6443)},
            // The Node keeps the taints that it has.
            "nodeRegistration": {"name": name, "taints": [], "kubeletExtraArgs": kubelet.arguments},
        });
        Ok(Self {
            text: Vec::from_iter([init, cluster].iter().chain(&of_kubelets).map(yaml))
                .join("---\n"),
            node: name,
            address,
            left,
        })
    }
}

/// A document that `init` has put into a ConfigMap.
fn published(objects: &Objects, name: &str, key: &str) -> anyhow::Result<Option<Value>> {
    let map = objects.get(&format!("configmaps/kube-system/{name}"))?.unwrap_or_default();
    let all = map["data"][key].as_str().map(documents).transpose();
    Ok(all.with_context(|| format!("the ConfigMap {name}"))?.and_then(|all| all.into_iter().next()))
}

/// Some fields of the kubelet's file have a flag only here.
fn is_kubelet_flag(name: &str) -> bool {
    let is_own = name.starts_with("shutdown-")
        || [
            "container-runtime-endpoint",
            "enable-system-log-handler",
            "pod-logs-dir",
            "swap-behavior",
        ]
        .contains(&name);
    !is_own && Setting::all().any(|setting| setting.flag == name)
}

fn add_credentials(
    api: &mut Program,
    record: &Record,
    pki: &Path,
    has_further_clients: bool,
) -> anyhow::Result<()> {
    let issuer = record.values.part::<ApiSettings>()?.access.issuer(&Moved::read(pki)?);
    [&issuer.name]
        .into_iter()
        .chain(&issuer.former_names)
        .for_each(|name| api.add("service-account-issuer", name));
    api.add("api-audiences", &issuer.audiences.join(","));
    if record.encryption_config().is_some() || pki.join(ENCRYPTION).exists() {
        api.add("encryption-provider-config", &format!("{PKI}/{ENCRYPTION}"));
    }
    if has_further_clients {
        api.add("client-ca-file", &format!("{PKI}/{CLIENT_AUTHORITIES}"));
    }
    Ok(())
}

fn networking(
    record: &Record,
    data_dir: &Path,
    objects: &Objects,
    node: &Value,
) -> anyhow::Result<Value> {
    let services = objects
        .get("servicecidrs/kubernetes")?
        .context("the cluster has never run; start it once")?;
    let annotated = [CLUSTER_CIDR_ANNOTATION, IPV6_CIDR_ANNOTATION]
        .map(|key| entry(node, "metadata.annotations", key));
    let annotated = annotated[0].map(|_| Vec::from_iter(annotated.into_iter().flatten()).join(","));
    let kept = run::traces::PodNetwork::read_file(&data_dir::runtime_path(data_dir))?
        .map(|network| network.cluster_cidr.to_string());
    let pods = record.values.get(key!("cluster-cidr")).map(str::to_owned).or(annotated).or(kept);
    Ok(json!({
        "serviceSubnet": texts(&services, "spec.cidrs").join(","),
        "podSubnet": pods.unwrap_or_default(),
        "dnsDomain": record.values.get(key!("cluster-domain")).unwrap_or(dns::addon::DOMAIN),
    }))
}
