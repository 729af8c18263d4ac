//! A cluster's context in the user's kubeconfig. Other entries and unknown fields stay; comments are lost,
//! as with `kubectl config`.

use std::fs::{File, Metadata};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use local::data_dir::Entry;
use local::kubeconfig::{LISTS, Owner, is_orphan, is_variant, names, read, render};
use local::kubernetes::{elements, text};
use local::{files, wait};
use serde_json::{Value, json};

use super::former_context;
use super::named::Cluster;
use super::saved::{Merge, Saved};

/// Wait for another command that is changing the same kubeconfig.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// Tilt takes a cluster for production unless its entry's name begins like one of kind's or a few others'. So the
/// context of a cluster with a registry, to which Tilt then pushes, leads to a second entry with this prefix.
const FOR_TILT: &str = "kind-like-";

/// The effect of a merge on the current context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Current {
    Switch,
    Keep,
}

/// The first file of `$KUBECONFIG`.
pub fn listed() -> Option<PathBuf> {
    all_listed().into_iter().next()
}

fn all_listed() -> Vec<PathBuf> {
    let list = std::env::var_os("KUBECONFIG").unwrap_or_default();
    std::env::split_paths(&list).flat_map(std::path::absolute).collect()
}

/// The first file of `$KUBECONFIG`, or `~/.kube/config`.
pub fn default_path() -> anyhow::Result<PathBuf> {
    // The kubeconfig of a data directory is written anew at each start of its cluster.
    let first = listed().filter(|path| !local::data_dir::exists(files::parent(path)));
    let path = first.or_else(|| Some(std::env::home_dir()?.join(".kube/config")));
    path.context("there is no home directory; name the file with --kubeconfig")
}

impl Cluster {
    /// A kubeconfig with nothing but its context. `server` replaces the API's usual URL.
    pub fn kubeconfig(&self, server: Option<&str>) -> anyhow::Result<String> {
        let (name, mut admin) = (self.context()?, self.admin()?);
        if let Some(server) = server {
            admin["clusters"][0]["cluster"]["server"] = server.into();
        }
        let mut config = json!({"apiVersion": "v1", "kind": "Config", "current-context": name});
        add(&mut config, &admin, &name);
        self.offer_to_tilt(&mut config, &name);
        render(&config)
    }

    /// Merges its context into a kubeconfig, as the current one, and returns its name there.
    pub fn export_context(&self, merge: &Merge) -> anyhow::Result<String> {
        let _lock = self.lock()?;
        self.merge_context(&mut self.settings()?, merge, Current::Switch)
    }

    pub(super) fn merge_context(
        &self,
        settings: &mut Saved,
        merge: &Merge,
        current: Current,
    ) -> anyhow::Result<String> {
        let (claim, mut admin, mut chosen) =
            (self.claim(settings), self.admin()?, settings.clone());
        claim.owner.mark(&mut admin["clusters"][0]);
        chosen.choose_kubeconfig(merge)?;
        // The user's first: it is the one that may be refused.
        let targets = Vec::from_iter(chosen.user_kubeconfig.iter().chain(&chosen.kubeconfig));
        let load = |file: &PathBuf| chosen.with_rights_for(file, || read(file));
        let mut seen = targets.iter().copied().map(load).collect::<anyhow::Result<Vec<_>>>()?;
        if listed().is_some_and(|first| targets.contains(&&first)) {
            // An entry of the first file hides those of its name in the others.
            seen.extend(all_listed().iter().skip(1).flat_map(load));
        }
        let name = claim.choose_name(&seen);
        // Saved first, so that a removal finds every file that has got the context.
        settings.remember(&chosen);
        self.save(settings)?;
        let told = seen.first().map_or(name.clone(), |config| context_name(config, &name));
        for (file, seen) in targets.into_iter().zip(&seen) {
            let change = |config: &mut Value| {
                add(config, &admin, &name);
                self.offer_to_tilt(config, &name);
                let name = context_name(config, &name);
                if current == Current::Switch {
                    // After `kind delete cluster`, kubectl has no context, as with kind.
                    if chosen.context.is_none() {
                        former_context::remember(config, &name);
                    }
                    config["current-context"] = name.as_str().into();
                }
            };
            chosen.with_rights_for(file, || edit(file, seen, &name, &change))?;
        }
        *settings = chosen;
        self.save(settings).map(|()| told)
    }

    /// Adds or removes the entry [for Tilt](FOR_TILT) beside the entry `name`.
    fn offer_to_tilt(&self, config: &mut Value, name: &str) {
        let run: Value = files::read_json(&Entry::Run.at(&self.local.data_dir)).unwrap_or_default();
        let (alias, context) = (format!("{FOR_TILT}{name}"), context_name(config, name));
        let mut clusters = elements(&config["clusters"]).to_vec();
        // A stopped cluster has no `run.json`, and stays as it was.
        let had_alias = clusters.iter().any(|entry| entry["name"] == alias);
        let has_registry = if run.is_null() { had_alias } else { run["registry"].is_string() };
        let is_wanted = has_registry && !name.starts_with("kind-");
        clusters.retain(|entry| entry["name"] != alias);
        if let Some(own) = entries(config, name)[0].filter(|_| is_wanted) {
            clusters.push(json!({"name": alias, "cluster": own["cluster"]}));
        }
        config["clusters"] = clusters.into();
        for entry in config["contexts"].as_array_mut().into_iter().flatten() {
            let is_own = entry["name"] == context && entry["context"]["cluster"] == name;
            if is_own || entry["context"]["cluster"] == alias {
                entry["context"]["cluster"] = if is_wanted { &alias } else { name }.into();
            }
        }
    }

    pub(super) fn forget_context(&self, settings: &Saved, file: &Path) -> anyhow::Result<()> {
        let (claim, seen) = (self.claim(settings), settings.with_rights_for(file, || read(file))?);
        for entry in elements(&seen["clusters"]) {
            let name = text(entry, "/name");
            if claim.covers(entry) && !name.starts_with(FOR_TILT) {
                settings.with_rights_for(file, || {
                    edit(file, &seen, name, &|config| forget(config, name))
                })?;
                let left = settings.with_rights_for(file, || read(file))?;
                let current = text(&left, "/current-context");
                let own = context_name(&seen, name);
                if seen["current-context"] == own && !current.is_empty() && current != own {
                    eprintln!("note: the current context of {} is {current} again", file.display());
                }
            } else if name == claim.usual {
                eprintln!("note: {name} stays in {}: it is another cluster's", file.display());
            }
        }
        Ok(())
    }

    fn claim(&self, settings: &Saved) -> Claim {
        Claim { owner: Owner::of(&self.local.data_dir), usual: self.context_in(settings) }
    }

    fn admin(&self) -> anyhow::Result<Value> {
        let path = self.local.kubeconfig();
        let admin = read(&path)?;
        ensure!(
            admin["clusters"][0]["cluster"].is_object(),
            "{} is missing or empty; start the cluster",
            path.display()
        );
        Ok(admin)
    }
}

/// The entries that a cluster may change. Judged with this process's rights, since the user behind sudo
/// cannot look into root's directories.
struct Claim {
    owner: Owner,
    usual: String,
}

impl Claim {
    fn covers(&self, cluster: &Value) -> bool {
        self.owner.owns(cluster) || cluster["name"] == self.usual && self.owner.may_own(cluster)
    }

    /// The name that it has already, or else the first that nobody else has.
    fn choose_name(&self, configs: &[Value]) -> String {
        let clusters = configs.iter().flat_map(|config| elements(&config["clusters"]));
        let own = clusters.filter(|entry| self.covers(entry)).map(|entry| text(entry, "/name"));
        let mut own = own.filter(|name| is_variant(name, &self.usual)).map(str::to_owned);
        let is_free = |name: &String| configs.iter().all(|config| self.may_take(config, name));
        own.find(is_free).unwrap_or_else(|| {
            let usual = &self.usual;
            let name = names(usual).find(is_free).expect("the names are endless");
            if name != *usual {
                eprintln!("note: the context is called {name}, because kubectl has another cluster, user or context {usual}");
            }
            name
        })
    }

    fn may_take(&self, config: &Value, name: &str) -> bool {
        let [cluster, user, context] = entries(config, name);
        let mut others = user.into_iter().chain(context);
        match cluster {
            Some(cluster) => {
                (self.covers(cluster) || is_orphan(cluster)) && others.all(is_as_added)
            }
            None => others.next().is_none(),
        }
    }
}

fn entries<'a>(config: &'a Value, name: &str) -> [Option<&'a Value>; 3] {
    LISTS.map(|key| elements(&config[key]).iter().find(|entry| entry["name"] == name))
}

/// False for a user or a context that has been put to another use.
fn is_as_added(entry: &Value) -> bool {
    entry["user"]["client-certificate-data"].is_string() || leads_to(entry, text(entry, "/name"))
}

fn leads_to(context: &Value, cluster: &str) -> bool {
    let named = text(context, "/context/cluster");
    named.strip_prefix(FOR_TILT).unwrap_or(named) == cluster
}

/// The name of the context that was added as `name`, which a user may have renamed.
fn context_name(config: &Value, name: &str) -> String {
    let is_renamed =
        |context: &&Value| leads_to(context, name) && context["context"]["user"] == name;
    let own = entries(config, name)[2].or(elements(&config["contexts"]).iter().find(is_renamed));
    own.map_or(name, |context| text(context, "/name")).to_owned()
}

fn add(config: &mut Value, admin: &Value, name: &str) {
    let entries = [
        json!({"name": name, "cluster": admin["clusters"][0]["cluster"]}),
        json!({"name": name, "user": admin["users"][0]["user"]}),
        json!({"name": context_name(config, name), "context": {"cluster": name, "user": name}}),
    ];
    for (key, entry) in LISTS.into_iter().zip(entries) {
        let mut list = elements(&config[key]).to_vec();
        match list.iter_mut().find(|known| known["name"] == entry["name"]) {
            // The user may have chosen a namespace in it.
            Some(_) if key == "contexts" => {}
            Some(known) => *known = entry,
            None => list.push(entry),
        }
        config[key] = list.into();
    }
}

fn forget(config: &mut Value, name: &str) {
    let (context, alias) = (context_name(config, name), format!("{FOR_TILT}{name}"));
    let former = former_context::hand_on(config, &context);
    for key in LISTS {
        if let Some(Value::Array(list)) = config.get_mut(key) {
            list.retain(|entry| match key {
                "clusters" => entry["name"] != name && entry["name"] != alias,
                "contexts" => entry["name"] != context || !leads_to(entry, name),
                _ => entry["name"] != name || !is_as_added(entry),
            });
        }
    }
    if config["current-context"] == context && matches!(entries(config, &context), [_, _, None]) {
        let former = former.filter(|former| entries(config, former)[2].is_some());
        config["current-context"] = former.unwrap_or_default().into();
    }
}

/// Changes the file under the lock that kubectl takes, if its cluster `name` is still that of `seen`. A file that then
/// has the user `name`, and thus a key, is closed to other users.
pub(super) fn edit(
    path: &Path,
    seen: &Value,
    name: &str,
    change: &dyn Fn(&mut Value),
) -> anyhow::Result<()> {
    files::private_directory(files::parent(path))?;
    let lock = PathBuf::from(format!("{}.lock", path.display()));
    let what = format!("{}; remove it if no kubectl runs", lock.display());
    wait::until(&what, LOCK_TIMEOUT, &mut || match File::create_new(&lock) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        other => other.map(|_| true).with_context(files::cannot("create", &lock)),
    })?;
    let outcome = read(path).and_then(|before| {
        let mut config = before.clone();
        change(&mut config);
        let [_, user, _] = entries(&config, name);
        let close = || match files::optional(File::open(path))? {
            Some(file) if user.is_some_and(is_as_added) => base::file::make_private(&file),
            _ => Ok(()),
        };
        if config == before {
            return Ok(close()?);
        }
        let is_as_seen = entries(&before, name)[0] == entries(seen, name)[0];
        ensure!(is_as_seen, "another program has just changed {name}; try again");
        let is_read_only = path.metadata().is_ok_and(|found| found.permissions().readonly());
        ensure!(
            !is_read_only,
            "it is read-only; make it writable, or name another file with --kubeconfig"
        );
        close()?;
        write(path, &render(&config)?)
    });
    outcome.with_context(files::cannot("change", path)).and(files::remove(&lock))
}

/// Keeps links, mode, owner and group.
fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let Some(former) = files::optional(path.metadata())? else {
        let target = path.read_link().map_or(path.to_owned(), |to| files::parent(path).join(to));
        return files::write(&target, files::PRIVATE, text.as_bytes());
    };
    let mut file = File::options().write(true).open(path)?;
    let is_refusal = |error: &std::io::Error| {
        matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ResourceBusy)
    };
    match replace(&path.canonicalize()?, &former, text) {
        // Its owner or group is not this user's to give, or it is a mount: in place, as kubectl does.
        Err(error) if error.downcast_ref().is_some_and(is_refusal) => {
            file.write_all(text.as_bytes())?;
            Ok(file.set_len(text.len().try_into()?)?)
        }
        outcome => outcome,
    }
}

fn replace(path: &Path, former: &Metadata, text: &str) -> anyhow::Result<()> {
    files::replace(path, former.mode() & 0o777, &mut |file| {
        fchown(&*file, Some(former.uid()), Some(former.gid()))?;
        Ok(file.write_all(text.as_bytes())?)
    })
}
