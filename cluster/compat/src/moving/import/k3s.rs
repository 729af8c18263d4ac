//! A host of k3s: its service's command line and variables, its files, and its directory.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::Pair;
use settings::cluster_file::Flags;
use settings::cluster_file::k3s::{self, CONFIG, DATA_DIR};
use settings::flags::{name_and_value, named_values};
use settings::moved::Moved;
use settings::node::network::{CNI_CONFIGS, plug_in_configuration};
use settings::{Role, Values, key};
use store::snapshot::Contents;

use super::distribution::{Credentials, Distribution, Keys, Root, optional};
use super::service::Service;
use super::stores::Place;
use super::{Arguments, k3s_keys};
use crate::UNIT_DIRECTORIES;

const SERVICES: [&str; 2] = ["k3s", "k3s-agent"];

pub struct K3s {
    root: Root,
    role: Role,
    keys: k3s::Keys,
    directory: PathBuf,
    token: Option<String>,
}

impl K3s {
    pub fn find(root: &Root, arguments: &Arguments) -> anyhow::Result<Self> {
        let Service { words, variables } = service(root)?;
        if variables.keys().any(|name| name.to_uppercase().ends_with("_PROXY")) {
            eprintln!(
                "note: k3s's service has a proxy in its environment; give Coracle's the same with `systemctl edit`"
            );
        }
        let mut keys = k3s::Keys::of_flags(named_values(words.iter().map(String::as_str)));
        let file = root.at(keys
            .get("config")
            .or(variables.get("K3S_CONFIG_FILE").map(String::as_str))
            .unwrap_or(CONFIG));
        keys.add_below(k3s::Keys::of_file(&file, &optional(&file)?.unwrap_or_default())?);
        keys.add_below(k3s::Keys::of_variables(|name| variables.get(name).cloned()));
        let is_kept = |name: &str| !super::is_left_out(&arguments.without, name);
        keys.retain(is_kept);
        keys.retain_values(|key, value| !key.ends_with("-arg") || is_kept(name_and_value(value).0));
        let directory = root.at(keys.get("data-dir").unwrap_or(DATA_DIR));
        let has_store = arguments.snapshot.is_some() || arguments.etcd.is_external();
        let role = match ["server/tls", "server/db", "agent/client-kubelet.crt"]
            .map(|name| directory.join(name).try_exists())
        {
            [Ok(true), ..] | [_, Ok(true), _] => Role::Server,
            _ if has_store => Role::Server,
            [.., Ok(true)] => Role::Agent,
            [.., Err(error)] => {
                return Err(error).with_context(local::files::cannot("read", &directory));
            }
            [.., Ok(false)] => bail!(
                "this is no host of k3s: {} has neither a server nor an agent",
                directory.display()
            ),
        };
        let written = optional(&directory.join("server/token"))?;
        let token =
            written.or(keys.get("token").map(str::to_owned)).or(std::env::var("K3S_TOKEN").ok());
        let token = token.map(|token| servers::password_of(&token).to_owned());
        Ok(Self { root: root.clone(), role, keys, directory, token })
    }
}

/// The service that k3s's script installs, under its usual name or that of `INSTALL_K3S_NAME`.
fn service(root: &Root) -> anyhow::Result<Service> {
    let others = local::files::names(&root.at(UNIT_DIRECTORIES[0]))?;
    let others = others
        .iter()
        .filter_map(|name| name.strip_suffix(".service"))
        .filter(|name| name.starts_with("k3s-"));
    for name in SERVICES.into_iter().chain(others) {
        let found = Service::read(root, name)?;
        if !found.words.is_empty() {
            return Ok(found);
        }
    }
    eprintln!(
        "note: k3s has no service here, so only its config.yaml is read; give its further flags after --"
    );
    Ok(Service::default())
}

impl Distribution for K3s {
    fn name(&self) -> &'static str {
        "k3s"
    }

    fn role(&self) -> Role {
        self.role
    }

    fn credentials(&self) -> anyhow::Result<Credentials> {
        let read = |name: &str| base::textfile::read(&self.directory.join("agent").join(name));
        Ok(Credentials {
            server: self.keys.get("server").unwrap_or_default().trim_end_matches('/').to_owned(),
            authorities: read("server-ca.crt")?,
            pair: Pair {
                certificate: read("client-kubelet.crt")?,
                key: read("client-kubelet.key")?,
            },
        })
    }

    fn store(&self) -> anyhow::Result<Place> {
        let (member, sqlite) = (
            self.directory.join("server/db/etcd/member"),
            self.directory.join("server/db/state.db"),
        );
        match self.keys.get("datastore-endpoint") {
            _ if member.exists() => Ok(Place::Member(member)),
            Some(urls) if urls.starts_with("http") => {
                let mut values = Values::default();
                values.set(key!("etcd-servers"), settings::kinds::Kind::Plain, urls);
                for (key, setting) in k3s::DATASTORE_FILES {
                    if let Some(file) = self.keys.get(key) {
                        values.set(
                            setting,
                            settings::kinds::Kind::Plain,
                            self.root.at(file).display(),
                        );
                    }
                }
                Ok(Place::Servers(values.part()?))
            }
            Some(_) => bail!(
                "its store is an SQL server; run kine on that, and name kine with --etcd-servers"
            ),
            None => {
                ensure!(
                    sqlite.exists(),
                    "{} is missing; name a snapshot with --snapshot",
                    sqlite.display()
                );
                Ok(Place::File(sqlite))
            }
        }
    }

    fn keys(&self, store: Option<&Contents>) -> anyhow::Result<Keys> {
        k3s_keys::read(&self.directory.join("server"), store, self.token.as_deref())
    }

    fn tokens(&self) -> Moved {
        let issuer = format!(
            "https://kubernetes.default.svc.{}",
            self.keys.get("cluster-domain").unwrap_or(dns::addon::DOMAIN)
        );
        Moved {
            audiences: vec![issuer.clone(), "k3s".to_owned()],
            issuers: vec![issuer],
            names: Vec::new(),
        }
    }

    /// k3s adds the names that clients use to a certificate of its own.
    fn certificates(&self) -> Vec<String> {
        let tls = self.directory.join("server/tls");
        let dynamic = || {
            let secret: serde_json::Value =
                local::files::read_json(&tls.join("dynamic-cert.json")).ok()?;
            String::from_utf8(STANDARD.decode(secret["data"]["tls.crt"].as_str()?).ok()?).ok()
        };
        base::textfile::read(&tls.join("serving-kube-apiserver.crt"))
            .into_iter()
            .chain(dynamic())
            .collect()
    }

    fn add_settings(&self, flags: &mut Flags) -> anyhow::Result<()> {
        let mut keys = self.keys.clone();
        keys.retain(|key| {
            !["config", "data-dir", "server", "token", "token-file"].contains(&key)
                && !key.starts_with("datastore-")
        });
        let path = |name: &str| self.directory.join(name).display().to_string();
        if !keys.has("default-local-storage-path") && self.directory.join("storage").is_dir() {
            flags.add("k3s's default", key!("volumes-dir"), &path("storage"));
        }
        if self.role == Role::Server {
            keys.add_below(k3s::Keys::of_flags([
                ("data-dir".to_owned(), path("")),
                (
                    "cluster-init".to_owned(),
                    (self.directory.join("server/db/etcd/member").exists()).to_string(),
                ),
            ]));
            match self.token.as_deref().filter(|token| servers::is_usable_token(token)) {
                Some(token) => flags.add("token", key!("token"), token),
                None => eprintln!(
                    "note: k3s's token is unknown or under 16 characters, so new hosts join with the files in the data directory"
                ),
            }
            // k3s admits no anonymous requests unless it is told to.
            let is_told = |text: &String| {
                ["anonymous-auth", "authentication-config"].contains(&name_and_value(text).0)
            };
            if !keys.values("kube-apiserver-arg").iter().any(is_told) {
                flags.add("k3s's default", key!("anonymous-auth"), "false");
            }
            keys.retain_values(|key, token| {
                key != "agent-token" || servers::is_usable_token(token)
            });
        } else if plug_in_configuration(&self.directory.join("agent/etc/cni/net.d")).is_none()
            && plug_in_configuration(&self.root.at(CNI_CONFIGS)).is_some()
        {
            flags.add(CNI_CONFIGS, key!("cni-conf-dir"), CNI_CONFIGS);
        }
        k3s::translate(&keys, flags);
        Ok(())
    }

    fn images(&self) -> PathBuf {
        self.directory.join("agent/containerd")
    }

    fn stopping(&self) -> (&'static [&'static str], &'static str) {
        (&SERVICES, "run `systemctl disable --now k3s` (or k3s-agent), and then k3s-killall.sh")
    }

    fn static_pods(&self) -> anyhow::Result<Vec<PathBuf>> {
        crate::moving::static_pods(&self.directory.join("agent/pod-manifests"))
    }

    fn of_k3s(&self) -> Option<(&Path, bool)> {
        Some((&self.directory, !self.keys.disables("metrics-server")))
    }
}
