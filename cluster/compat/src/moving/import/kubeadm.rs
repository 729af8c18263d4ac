//! A host of kubeadm: its static pods, its kubelet's files and its keys.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use certs::Pair;
use certs::kubeconfig::{CurrentContext, decode_pem};
use objects::fields::{items, text, text_or};
use serde_json::Value;
use settings::cluster_file::{Flags, Part, add_kubelet_arguments};
use settings::flags::{assignments, named_values};
use settings::moved::Moved;
use settings::node::network::{CNI_CONFIGS, plug_in_configuration};
use settings::{Role, Values, key, keys};
use store::snapshot::Contents;

use super::Arguments;
use super::distribution::{Credentials, Distribution, Keys, Root, bundle, optional, public_keys};
use super::service::read_service;
use super::stores::Place;
use crate::kubeadm::config::texts;
use crate::moving::MANIFESTS;

const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
const KUBELET_FLAGS: [&str; 3] =
    ["/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet"];
const PROGRAMS: [(&str, Part); 4] = [
    ("kube-apiserver", Part::ApiServer),
    ("kube-controller-manager", Part::Controllers),
    ("kube-scheduler", Part::Scheduler),
    ("etcd", Part::Store),
];
/// The flags by which the programs find each other, their keys and their runtime. One that ends in a dash stands
/// for all that begin so.
const WIRING: &str = "authentication-kubeconfig authorization-kubeconfig bootstrap-kubeconfig client-ca-file \
    cluster-signing-cert-file cluster-signing-key-file cgroup-driver config container-runtime container-runtime-endpoint \
    etcd-cafile etcd-certfile etcd-keyfile etcd-servers flex-volume-plugin-dir kubeconfig \
    kubelet-certificate-authority kubelet-client- kubelet-preferred-address-types pod-infra-container-image proxy-client- \
    requestheader- root-ca-file service-account-key-file service-account-private-key-file service-account-signing-key-file \
    tls-cert-file tls-private-key-file";
/// The same among the fields of the kubelet. Its static pods are the former control plane.
const WIRING_FIELDS: [&str; 5] = [
    "authentication",
    "cgroupDriver",
    "containerRuntimeEndpoint",
    "imageServiceEndpoint",
    "staticPodPath",
];

type Named = Vec<(String, String)>;

pub struct Kubeadm {
    root: Root,
    without: Vec<String>,
    /// The directory of static pods.
    manifests: PathBuf,
    /// The flags of each of [`PROGRAMS`], with the host's paths.
    programs: [Named; 4],
}

impl Kubeadm {
    pub fn find(root: &Root, arguments: &Arguments) -> anyhow::Result<Self> {
        let kubelet = optional(&root.at(KUBELET_CONFIG))?
            .and_then(|text| settings::kubelet::config_file::parse(&text).ok());
        let manifests = root.at(text_or(&kubelet.unwrap_or_default(), "staticPodPath", MANIFESTS));
        let [api, controllers, scheduler, etcd] =
            PROGRAMS.map(|(name, _)| flags_of(&manifests.join(format!("{name}.yaml"))));
        let found = Self {
            root: root.clone(),
            without: arguments.without.clone(),
            manifests,
            programs: [api?, controllers?, scheduler?, etcd?],
        };
        ensure!(
            found.role() == Role::Server || root.at(KUBELET_CONF).try_exists()?,
            "this is no host of kubeadm: it has neither {} nor {}/kube-apiserver.yaml",
            root.at(KUBELET_CONF).display(),
            found.manifests.display()
        );
        ensure!(
            found.of_api("etcd-prefix").all(|prefix| prefix.trim_matches('/') == "registry"),
            "--etcd-prefix is not supported"
        );
        Ok(found)
    }

    fn of_api<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.programs[0].iter().filter(move |(own, _)| own == name).map(|(_, value)| value.as_str())
    }

    fn file_of_api(&self, name: &str) -> anyhow::Result<PathBuf> {
        Ok(self.root.at(self
            .of_api(name)
            .last()
            .with_context(|| format!("kube-apiserver.yaml lacks --{name}"))?))
    }

    fn is_carried(&self, part: Part, name: &str, value: &str) -> bool {
        let is_wiring = WIRING
            .split_whitespace()
            .any(|own| own == name || own.ends_with('-') && name.starts_with(own));
        let is_wanted = match (part, name) {
            (Part::Store, _) => name == "quota-backend-bytes",
            (Part::Scheduler, "config") => true,
            // Guards, which a move must not drop.
            (Part::ApiServer, "allow-privileged" | "enable-bootstrap-token-auth") => {
                base::text::parse_bool(value) == Some(false)
            }
            (Part::Controllers, "controllers") => value != "*,bootstrapsigner,tokencleaner",
            // The API's advertised address is the node's too.
            (Part::Kubelet, "node-ip") => self.role() == Role::Agent,
            _ => !is_wiring,
        };
        is_wanted && !super::is_left_out(&self.without, name)
    }

    fn add_kubelet(&self, flags: &mut Flags) -> anyhow::Result<()> {
        let mut all = Vec::new();
        for file in KUBELET_FLAGS {
            let text = optional(&self.root.at(file))?.unwrap_or_default();
            add_kubelet_arguments(&mut all, file, assignments(&text));
        }
        // A drop-in may set further variables, or name another file.
        let (mut of_unit, variables) = (Vec::new(), read_service(&self.root, "kubelet")?.variables);
        add_kubelet_arguments(&mut of_unit, "kubelet.service", variables);
        of_unit.retain(|(_, name, value)| {
            all.iter().all(|own| own.1 != *name || name == "node-labels" && own.2 != *value)
        });
        for (field, name, value) in all.iter().chain(&of_unit) {
            if self.is_carried(Part::Kubelet, name, value) {
                flags.add_argument(field, Part::Kubelet, name, value);
            }
        }
        let file = self.root.at(KUBELET_CONFIG);
        if let Some(text) = optional(&file)? {
            let mut document = settings::kubelet::config_file::parse(&text)
                .with_context(|| file.display().to_string())?;
            let name = "authentication-token-webhook";
            if document.pointer("/authentication/webhook/enabled") == Some(&Value::Bool(false))
                && self.is_carried(Part::Kubelet, name, "false")
                && all.iter().chain(&of_unit).all(|(_, given, _)| given != name)
            {
                flags.add_argument(name, Part::Kubelet, name, "false");
            }
            let is_kept = |field: &String| {
                !WIRING_FIELDS.contains(&field.as_str()) && !self.without.contains(field)
            };
            document
                .as_object_mut()
                .into_iter()
                .for_each(|fields| fields.retain(|field, _| is_kept(field)));
            flags.add_kubelet_document("KubeletConfiguration", document, &file);
        }
        Ok(())
    }
}

fn static_pod(file: &Path) -> anyhow::Result<Option<Value>> {
    let Some(source) = optional(file)? else { return Ok(None) };
    let all =
        settings::documents::decode_all(&source).with_context(|| file.display().to_string())?;
    Ok(Some(all.into_iter().next().map(|first| first.object).unwrap_or_default()))
}

/// The flags of a static pod's first container; none without the file.
fn flags_of(file: &Path) -> anyhow::Result<Named> {
    let Some(pod) = static_pod(file)? else { return Ok(Named::new()) };
    let container = &pod["spec"]["containers"][0];
    let mut flags =
        named_values(["command", "args"].into_iter().flat_map(|field| texts(container, field)));
    ensure!(!flags.is_empty(), "{} has no container with flags", file.display());
    for (_, value) in &mut flags {
        *value = on_host(&pod, value).unwrap_or_else(|| value.clone());
    }
    Ok(flags)
}

/// The host's path for one in the pod's container.
fn on_host(pod: &Value, path: &str) -> Option<String> {
    let mounts = items(&pod["spec"]["containers"][0], "volumeMounts").iter();
    let below = mounts.filter_map(|mount| {
        Some((mount, Path::new(path).strip_prefix(mount["mountPath"].as_str()?).ok()?))
    });
    let (mount, rest) = below.min_by_key(|(_, rest)| rest.components().count())?;
    let volume =
        items(pod, "spec.volumes").iter().find(|volume| volume["name"] == mount["name"])?;
    let whole =
        Path::new(volume["hostPath"]["path"].as_str()?).join(text(mount, "subPath")).join(rest);
    Some(whole.components().as_path().display().to_string())
}

impl Distribution for Kubeadm {
    fn name(&self) -> &'static str {
        "kubeadm"
    }

    fn role(&self) -> Role {
        if self.programs[0].is_empty() { Role::Agent } else { Role::Server }
    }

    fn credentials(&self) -> anyhow::Result<Credentials> {
        let file = self.root.at(KUBELET_CONF);
        let source = base::textfile::read(&file)?;
        let parsed = CurrentContext::parse(&source);
        let CurrentContext { cluster, user } =
            parsed.map_err(anyhow::Error::msg).with_context(|| file.display().to_string())?;
        let pem = |data: Option<String>, path: Option<String>| match (data, path) {
            (Some(data), _) => decode_pem(KUBELET_CONF, &data).map_err(anyhow::Error::msg),
            (None, Some(path)) => Ok(base::textfile::read(&self.root.at(path))?),
            (None, None) => {
                bail!("{} lacks a certificate, its key or its authority", file.display())
            }
        };
        Ok(Credentials {
            server: cluster.server.unwrap_or_default(),
            authorities: pem(cluster.certificate_authority_data, cluster.certificate_authority)?,
            pair: Pair {
                certificate: pem(user.client_certificate_data, user.client_certificate)?,
                key: pem(user.client_key_data, user.client_key)?,
            },
        })
    }

    fn store(&self) -> anyhow::Result<Place> {
        if let Some((_, directory)) = self.programs[3].iter().find(|(name, _)| name == "data-dir") {
            return Ok(Place::Member(self.root.at(directory).join("member")));
        }
        let mut values = Values::default();
        for name in keys!["etcd-servers", "etcd-cafile", "etcd-certfile", "etcd-keyfile"] {
            let value = self.of_api(name.name()).last().map(|value| {
                if value.starts_with('/') {
                    self.root.at(value).display().to_string()
                } else {
                    value.to_owned()
                }
            });
            value.iter().for_each(|value| values.set(name, settings::kinds::Kind::Plain, value));
        }
        ensure!(
            values.has(key!("etcd-servers")),
            "no etcd is named in {MANIFESTS}; give --snapshot or --etcd-servers"
        );
        Ok(Place::Servers(values.part()?))
    }

    fn keys(&self, _: Option<&Contents>) -> anyhow::Result<Keys> {
        let (directory, mut keys) =
            (base::file::parent(&self.file_of_api("tls-cert-file")?).to_owned(), Keys::new());
        for [certificate, key] in [
            ["ca.crt", "ca.key"],
            ["front-proxy-ca.crt", "front-proxy-ca.key"],
            ["etcd/ca.crt", "etcd/ca.key"],
        ] {
            match optional(&directory.join(key))? {
                Some(text) => keys.extend([
                    (certificate, base::textfile::read(&directory.join(certificate))?),
                    (key, text),
                ]),
                None if key == "ca.key" => bail!(
                    "{} is missing; put the authority's key there for the import",
                    directory.join(key).display()
                ),
                None => {}
            }
        }
        keys.insert(
            "ca.crt",
            bundle(&base::textfile::read(&self.file_of_api("client-ca-file")?)?, &keys["ca.crt"])?,
        );
        keys.insert(
            "sa.key",
            base::textfile::read(&self.file_of_api("service-account-signing-key-file")?)?,
        );
        let verifying = self
            .of_api("service-account-key-file")
            .map(|file| public_keys(&base::textfile::read(&self.root.at(file))?));
        keys.insert("sa.pub", verifying.collect::<anyhow::Result<_>>()?);
        Ok(keys)
    }

    fn tokens(&self) -> Moved {
        Moved::default()
    }

    fn certificates(&self) -> Vec<String> {
        self.file_of_api("tls-cert-file")
            .iter()
            .filter_map(|file| base::textfile::read(file).ok())
            .collect()
    }

    fn add_settings(&self, flags: &mut Flags) -> anyhow::Result<()> {
        for ((program, part), all) in PROGRAMS.iter().zip(&self.programs) {
            for (name, value) in
                all.iter().filter(|(name, value)| self.is_carried(*part, name, value))
            {
                flags.add_argument(&format!("{program} --{name}"), *part, name, value);
            }
        }
        // A default class would take the claims that wait for volumes of the user's own.
        flags.add("kubeadm's default", key!("no-local-volumes"), "true");
        let plug_in = plug_in_configuration(&self.root.at(CNI_CONFIGS));
        if plug_in.is_some_and(|file| {
            !file.file_name().unwrap_or_default().to_string_lossy().contains("flannel")
        }) {
            flags.add(CNI_CONFIGS, key!("cni-conf-dir"), CNI_CONFIGS);
        }
        self.add_kubelet(flags)
    }

    fn images(&self) -> PathBuf {
        self.root.at("/var/lib/containerd")
    }

    fn stopping(&self) -> (Vec<String>, String) {
        ( vec!["kubelet".to_owned()],
            "run `systemctl disable --now kubelet` and `crictl stop --timeout 60 $(crictl ps -q)`, and reboot".to_owned(),
        )
    }

    fn minor(&self) -> Option<u32> {
        let pod = static_pod(&self.manifests.join("kube-apiserver.yaml")).ok()??;
        text(&pod["spec"]["containers"][0], "image").split(':').find_map(super::adaptation::minor)
    }

    fn static_pods(&self) -> anyhow::Result<Vec<PathBuf>> {
        let mut all = crate::moving::static_pods(&self.manifests)?;
        // The content finds their copies too, such as kube-apiserver.yaml.bak.
        all.retain(|file| {
            let pod = static_pod(file).ok().flatten().unwrap_or_default();
            let is_system = text(&pod, "metadata.namespace") == "kube-system";
            !PROGRAMS.iter().any(|(name, _)| {
                file.ends_with(format!("{name}.yaml"))
                    || is_system && text(&pod, "metadata.name") == *name
            })
        });
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_guard_is_carried_over_only_if_it_was_on() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        std::fs::create_dir_all(root.at("/var/lib/kubelet"))?;
        for allows in [true, false] {
            let kubelet = json!({
                "apiVersion": "kubelet.config.k8s.io/v1beta1",
                "kind": "KubeletConfiguration",
                "authentication": {"webhook": {"enabled": allows}},
            });
            std::fs::write(root.at(KUBELET_CONFIG), kubelet.to_string())?;
            let of_api = ["allow-privileged", "enable-bootstrap-token-auth"];
            let mut programs: [Named; 4] = Default::default();
            programs[0].extend(of_api.map(|name| (name.to_owned(), allows.to_string())));
            let host = Kubeadm {
                root: root.clone(),
                without: Vec::new(),
                manifests: root.at(MANIFESTS),
                programs,
            };
            let mut flags = Flags::new(Role::Server, directory.path());
            host.add_settings(&mut flags)?;
            let words = flags.finish().values.words();
            for name in of_api.into_iter().chain(["authentication-token-webhook"]) {
                assert_eq!(
                    words.contains(&format!("--{name}=false")),
                    !allows,
                    "{name} in {words:?}"
                );
            }
        }
        Ok(())
    }

    #[test]
    fn a_path_follows_the_nearest_mount() {
        let mounts = json!([{"name": "a", "mountPath": "/etc"}, {"name": "b", "mountPath": "/etc/keys/e.yaml"}]);
        let volumes = json!([{"name": "a", "hostPath": {"path": "/host"}}, {"name": "b", "hostPath": {"path": "/root/e"}}]);
        let pod = json!({"spec": {"containers": [{"volumeMounts": mounts}], "volumes": volumes}});
        for (path, expected) in
            [("/etc/x", Some("/host/x")), ("/etc/keys/e.yaml", Some("/root/e")), ("true", None)]
        {
            assert_eq!(on_host(&pod, path).as_deref(), expected);
        }
    }
}
