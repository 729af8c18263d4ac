//! A host of k3s: its service's command line and variables, its files, and its directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::Pair;
use operate::service_command::ServiceCommand;
use settings::cluster_file::Flags;
use settings::cluster_file::k3s::places::{self, Fate, Occasion, Site};
use settings::cluster_file::k3s::{self, CONFIG, DATA_DIR};
use settings::flags::{name_and_value, named_values};
use settings::moved::Moved;
use settings::node::network::{CNI_CONFIGS, plug_in_configuration};
use settings::{Role, Values, key};
use store::snapshot::Contents;

use super::check::Former;
use super::distribution::{Credentials, Distribution, Keys, Root, optional};
use super::service::read_service;
use super::stores::Place;
use super::{Arguments, k3s_command, k3s_keys, k3s_unit};
use crate::UNIT_DIRECTORIES;
use crate::kubeadm::host::Host;

const SERVICES: [&str; 2] = ["k3s", "k3s-agent"];
/// The add-ons that stay off under `--without disable`, since they would take the ports and claims of others.
const BUILT_IN: [&str; 4] = ["local-storage", "metrics-server", "servicelb", "traefik"];

pub struct K3s {
    root: Root,
    role: Role,
    keys: k3s::Keys,
    directory: PathBuf,
    data_dir: Option<PathBuf>,
    directives: Vec<(String, String)>,
    token: Option<String>,
    /// The names of its services, beginning with the one that was read.
    units: Vec<String>,
    variables: BTreeMap<String, String>,
    without: Vec<String>,
}

impl K3s {
    pub fn find(root: &Root, arguments: &Arguments, host: &Host) -> anyhow::Result<Self> {
        let (units, service) = service(root)?;
        let (words, mut variables) =
            k3s_command::read(root, &service, arguments.k3s_command.as_deref())?;
        if words.is_empty() {
            eprintln!(
                "note: k3s has no service here, so only its config.yaml is read; give its further flags with --k3s-command"
            );
        }
        variables.retain(|name, value| {
            !value.is_empty() && !super::is_left_out(&arguments.without, name)
        });
        let mut keys = k3s::Keys::of_flags(named_values(words.iter().map(String::as_str)));
        let file = root.at(keys
            .get("config")
            .or(variables.get("K3S_CONFIG_FILE").map(String::as_str))
            .unwrap_or(CONFIG));
        keys.add_below(k3s::Keys::of_file(&file, &optional(&file)?.unwrap_or_default())?);
        keys.add_below(k3s::Keys::of_variables(|name| variables.get(name).cloned()));
        leave_out(&mut keys, &arguments.without);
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
        Ok(Self {
            root: root.clone(),
            role,
            keys,
            data_dir: data_dir(root, &directory, host),
            directives: service.directives,
            directory,
            token,
            units,
            variables,
            without: arguments.without.clone(),
        })
    }
}

pub fn former(root: &Root) -> anyhow::Result<Former> {
    let (units, _) = service(root)?;
    Ok(Former::new("k3s", &units, root))
}

/// The data stays on the disk that k3s's `data-dir` chose. A host that has a data directory gets no second one.
fn data_dir(root: &Root, directory: &Path, host: &Host) -> Option<PathBuf> {
    let is_chosen = root.0 == Path::new("/") && directory != Path::new(DATA_DIR);
    let is_open = host.is_system_wide && !local::data_dir::exists(&host.data_dir);
    (is_chosen && is_open).then(|| directory.join("coracle"))
}

/// Removes the keys, the flags of components and the names in `disable` that `--without` names.
fn leave_out(keys: &mut k3s::Keys, without: &[String]) {
    let is_kept = |name: &str| !super::is_left_out(without, name);
    let names = keys.values("disable").iter().flat_map(|list| list.split(',')).map(str::trim);
    let disabled = names
        .filter(|name| is_kept(name) && (is_kept("disable") || BUILT_IN.contains(name)))
        .map(|name| ("disable".to_owned(), name.to_owned()));
    let disabled = k3s::Keys::of_flags(disabled);
    keys.retain(|key| key != "disable" && is_kept(key));
    keys.retain_values(|key, value| !key.ends_with("-arg") || is_kept(name_and_value(value).0));
    keys.add_below(disabled);
}

/// The service that k3s's script installs, under its usual name or that of `INSTALL_K3S_NAME`.
/// It comes with the names of all that run k3s: a `k3s-backup` of the user is not among them.
fn service(root: &Root) -> anyhow::Result<(Vec<String>, ServiceCommand)> {
    let others = local::files::names(&root.at(UNIT_DIRECTORIES[0]))?;
    let scripts = local::files::names(&root.at("/etc/init.d"))?;
    let others = others
        .iter()
        .filter_map(|name| name.strip_suffix(".service"))
        .chain(
            scripts
                .iter()
                .map(String::as_str)
                .filter(|name| !name.contains('.') && !others.contains(&format!("{name}.service"))),
        )
        .filter(|name| name.starts_with("k3s-"));
    let mut units = Vec::new();
    let mut first = None;
    for name in SERVICES.into_iter().chain(others.filter(|name| !SERVICES.contains(name))) {
        let found = read_service(root, name)?;
        let has_role = found.words.iter().any(|word| {
            word == "server"
                || word == "agent"
                || word.contains("k3s server")
                || word.contains("k3s agent")
        });
        if has_role || SERVICES.contains(&name) && !found.words.is_empty() {
            units.push(name.to_owned());
            first = first.or(Some(found));
        }
    }
    if let Some(first) = first {
        return Ok((units, first));
    }
    Ok((SERVICES.map(str::to_owned).into(), ServiceCommand::default()))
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
            if self.data_dir.is_some() && !keys.has("write-kubeconfig") {
                flags.add("k3s's default", key!("write-kubeconfig"), k3s::KUBECONFIG);
            }
            match self.token.as_deref().filter(|token| servers::is_usable_token(token)) {
                Some(token) => flags.add("token", key!("token"), token),
                None => eprintln!(
                    "note: k3s's token is unknown, too long, or not plain ASCII without spaces, so new hosts join with the files in the data directory"
                ),
            }
            // k3s admits no anonymous requests unless it is told to.
            let is_told = |text: &String| {
                ["anonymous-auth", "authentication-config"].contains(&name_and_value(text).0)
            };
            if !keys.values("kube-apiserver-arg").iter().any(is_told) {
                flags.add("k3s's default", key!("anonymous-auth"), "false");
            }
            if keys.get("agent-token").is_some_and(|token| !servers::is_usable_token(token)) {
                eprintln!(
                    "note: k3s's agent-token is left behind, since a token has at most 256 ASCII characters and no spaces"
                );
                keys.retain(|key| key != "agent-token");
            }
        } else if plug_in_configuration(&self.directory.join("agent/etc/cni/net.d")).is_none()
            && plug_in_configuration(&self.root.at(CNI_CONFIGS)).is_some()
        {
            flags.add(CNI_CONFIGS, key!("cni-conf-dir"), CNI_CONFIGS);
        }
        k3s::translate(&keys, flags);
        let site = Site {
            occasion: Occasion::Import,
            root: self.root.0.clone(),
            directory: Some(self.directory.clone()),
            variables: self.variables.keys().cloned().collect(),
            without: self.without.clone(),
        };
        places::add(&site, &keys, flags);
        Ok(())
    }

    fn images(&self) -> PathBuf {
        self.directory.join("agent/containerd")
    }

    fn stopping(&self) -> (Vec<String>, String) {
        let Former { is_openrc, .. } = Former::new(self.name(), &self.units, &self.root);
        let stop = if is_openrc {
            super::runlevels::stop_commands(&self.root, &self.units)
        } else {
            format!("systemctl disable --now {}", self.units.join(" "))
        };
        let advice = format!("run `{stop}`, and then k3s-killall.sh");
        (self.units.clone(), advice)
    }

    fn variables(&self) -> BTreeMap<String, String> {
        let mut all = self.variables.clone();
        all.retain(|name, _| matches!(places::fate_of_variable(name), Some(Fate::Inherited)));
        all
    }

    fn data_dir(&self) -> Option<&Path> {
        self.data_dir.as_deref()
    }

    fn notes(&self) -> Vec<String> {
        let mut notes =
            Vec::from_iter(k3s_unit::note(&self.directives, &self.variables, self.role));
        let Former { unit, is_openrc, .. } = Former::new(self.name(), &self.units, &self.root);
        notes.push(if is_openrc {
            format!("`rc-service {unit} stop` will leave Coracle running; use `coracle down`")
        } else {
            format!(
                "`systemctl stop {unit}` will leave Coracle running; use `systemctl stop coracle-{}`, and likewise for start, restart and edit",
                self.role.name()
            )
        });
        notes.push("the command k3s stays the former one, as the way back; for scripts that call it, move that program aside and put a link to coracle in its place".to_owned());
        notes
    }

    fn of_k3s(&self) -> Option<(&Path, bool)> {
        Some((&self.directory, !self.keys.disables("metrics-server")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_follows_k3s_unless_a_directory_is_named() -> anyhow::Result<()> {
        let empty = tempfile::tempdir()?;
        for (root, directory, is_system_wide, expected) in [
            ("/", "/disk", true, Some("/disk/coracle")),
            ("/", "/disk", false, None),
            ("/", DATA_DIR, true, None),
            ("/copy", "/copy/disk", true, None),
        ] {
            let host = Host { data_dir: empty.path().join("new"), is_system_wide };
            let found = data_dir(&Root(root.into()), Path::new(directory), &host);
            assert_eq!(found, expected.map(PathBuf::from));
        }
        Ok(())
    }

    #[test]
    fn without_turns_on_only_an_add_on_that_it_names() {
        for (without, expected) in
            [("own", ["traefik"]), ("disable", ["traefik"]), ("traefik", ["own"])]
        {
            let mut keys = k3s::Keys::of_flags([("disable".to_owned(), "traefik, own".to_owned())]);
            leave_out(&mut keys, &[without.to_owned()]);
            assert_eq!(keys.values("disable"), expected);
        }
    }

    #[test]
    fn a_unit_with_another_name_counts_if_it_runs_k3s() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        let units = root.at(UNIT_DIRECTORIES[0]);
        std::fs::create_dir_all(&units)?;
        std::fs::write(units.join("k3s-backup.service"), "ExecStart=k3s etcd-snapshot save")?;
        std::fs::write(units.join("k3s-node.service"), "ExecStart=k3s agent")?;
        assert_eq!(service(&root)?.0, ["k3s-node"]);

        std::fs::remove_dir_all(&units)?;
        std::fs::create_dir_all(root.at("/etc/init.d"))?;
        let script = "#!/sbin/openrc-run\ncommand=\"/usr/local/bin/k3s\"\ncommand_args=\"agent >>/var/log/k3s.log 2>&1\"\n";
        std::fs::write(root.at("/etc/init.d/k3s-edge"), script)?;
        let Former { unit, is_openrc, .. } = former(&root)?;
        assert_eq!((unit.as_str(), is_openrc), ("k3s-edge", true));
        Ok(())
    }
}
