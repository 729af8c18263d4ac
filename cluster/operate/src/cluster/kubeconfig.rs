//! A cluster's context in the user's kubeconfig. Other entries and unknown fields stay; comments are lost,
//! as with `kubectl config`.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use local::kubernetes::elements;
use local::{files, wait};
use serde_json::{Value, json};

const LISTS: [&str; 3] = ["clusters", "users", "contexts"];
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// The kubeconfig of a cluster's administrator.
pub struct Admin(Value);

impl Admin {
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        parse(&base::textfile::read(path)?).map(Self).with_context(files::cannot("use", path))
    }
}

/// The effect of a merge on the current context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Current {
    Switch,
    Keep,
}

/// The first file of `$KUBECONFIG`.
pub fn listed() -> Option<PathBuf> {
    let list = std::env::var_os("KUBECONFIG")?;
    std::env::split_paths(&list).find_map(|path| std::path::absolute(path).ok())
}

/// The first file of `$KUBECONFIG`, or `~/.kube/config`.
pub fn default_path() -> anyhow::Result<PathBuf> {
    // That of a data directory is written anew at each start of its cluster.
    let first = listed().filter(|path| !local::data_dir::exists(files::parent(path)));
    let path = first.or_else(|| Some(std::env::home_dir()?.join(".kube/config")));
    path.context("there is no home directory; name the file with --kubeconfig")
}

/// Adds the cluster and user of `admin` under `name`.
pub fn merge(path: &Path, admin: &Admin, name: &str, current: Current) -> anyhow::Result<()> {
    edit(path, &|config| {
        add(config, &admin.0, name);
        if current == Current::Switch {
            config["current-context"] = name.into();
        }
    })
}

/// The text of a kubeconfig with that context alone.
pub fn alone(admin: &Admin, name: &str) -> anyhow::Result<String> {
    let mut config = json!({"apiVersion": "v1", "kind": "Config", "current-context": name});
    add(&mut config, &admin.0, name);
    render(&config)
}

/// Leaves an entry with another authority than `admin`'s: root's cluster and a user's may have one name.
pub fn remove(path: &Path, name: &str, admin: Option<&Admin>) -> anyhow::Result<()> {
    if !path.exists() {
        return Ok(());
    }
    let config = parse(&base::textfile::read(path)?).with_context(files::cannot("use", path))?;
    let Some(entry) = elements(&config["clusters"]).iter().find(|entry| entry["name"] == name)
    else {
        return Ok(());
    };
    let authority = |entry: &Value| entry["cluster"]["certificate-authority-data"].clone();
    if admin.is_some_and(|admin| authority(&admin.0["clusters"][0]) != authority(entry)) {
        eprintln!("note: {name} stays in {}: it has another cluster's authority", path.display());
        return Ok(());
    }
    edit(path, &|config| forget(config, name))
}

fn add(config: &mut Value, admin: &Value, name: &str) {
    let entries = [
        json!({"name": name, "cluster": admin["clusters"][0]["cluster"]}),
        json!({"name": name, "user": admin["users"][0]["user"]}),
        json!({"name": name, "context": {"cluster": name, "user": name}}),
    ];
    for (key, entry) in LISTS.into_iter().zip(entries) {
        let mut list = elements(&config[key]).to_vec();
        match list.iter_mut().find(|known| known["name"] == name) {
            // The user may have chosen a namespace in it.
            Some(_) if key == "contexts" => {}
            Some(known) => *known = entry,
            None => list.push(entry),
        }
        config[key] = list.into();
    }
}

fn forget(config: &mut Value, name: &str) {
    for key in LISTS {
        if let Some(Value::Array(list)) = config.get_mut(key) {
            list.retain(|entry| entry["name"] != name);
        }
    }
    if config["current-context"] == name {
        config["current-context"] = "".into();
    }
}

fn parse(text: &str) -> anyhow::Result<Value> {
    let config: Option<Value> = serde_saphyr::from_str(text)
        .map_err(|error| anyhow::Error::msg(certs::kubeconfig::syntax_fault(&error)))?;
    let config = config.unwrap_or_else(|| json!({"apiVersion": "v1", "kind": "Config"}));
    let is_config = config.is_object() && config.get("kind").is_none_or(|kind| kind == "Config");
    ensure!(is_config, "it is not a kubeconfig: its kind is not Config");
    for key in LISTS {
        ensure!(config[key].is_null() || config[key].is_array(), "{key} is not a list");
    }
    Ok(config)
}

/// Long values stay on the line of their key, where scripts grep for them.
fn render(config: &Value) -> anyhow::Result<String> {
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    Ok(serde_saphyr::to_string_with_options(config, options)?)
}

/// Changes the file under the lock that kubectl takes.
fn edit(path: &Path, change: &dyn Fn(&mut Value)) -> anyhow::Result<()> {
    files::private_directory(files::parent(path))?;
    let lock = PathBuf::from(format!("{}.lock", path.display()));
    let what = format!("{}; remove it if no kubectl runs", lock.display());
    wait::until(&what, LOCK_TIMEOUT, &mut || match File::create_new(&lock) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        other => other.map(|_| true).with_context(files::cannot("create", &lock)),
    })?;
    let target = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let outcome = rewrite(&target, change).with_context(files::cannot("change", path));
    outcome.and(files::remove(&lock))
}

fn rewrite(path: &Path, change: &dyn Fn(&mut Value)) -> anyhow::Result<()> {
    let former = files::optional(path.metadata())?;
    let mut config =
        parse(&if former.is_some() { base::textfile::read(path)? } else { String::new() })?;
    change(&mut config);
    let text = render(&config)?;
    files::replace(path, files::PRIVATE, &mut |file| {
        // Under sudo the file stays its user's.
        std::os::unix::fs::fchown(&*file, former.as_ref().map(MetadataExt::uid), None)?;
        Ok(file.write_all(text.as_bytes())?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_entries_survive_a_merge_and_a_removal() -> anyhow::Result<()> {
        let before = parse(
            "clusters: []\ncontexts: []\ncurrent-context: ''\nunknown: 1\n\
             users: [{name: '007', user: {exec: {args: ['no', '1e3', 'a: b', '']}}}]",
        )?;
        let mut config = before.clone();
        add(&mut config, &json!({"clusters": [{"cluster": {"server": "old"}}]}), "a");
        config["contexts"][0]["context"]["namespace"] = "chosen".into();
        add(&mut config, &json!({"clusters": [{"cluster": {"server": "new"}}]}), "a");
        assert_eq!(config["clusters"], json!([{"name": "a", "cluster": {"server": "new"}}]));
        assert_eq!(config["contexts"][0]["context"]["namespace"], "chosen");
        forget(&mut config, "a");
        assert_eq!(parse(&render(&config)?)?, before);
        Ok(())
    }

    #[test]
    fn the_entry_of_another_cluster_with_the_same_name_stays() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("config");
        let [own, other] = ["own", "other"].map(|authority| {
            Admin(json!({"clusters": [{"cluster": {"certificate-authority-data": authority}}]}))
        });
        merge(&path, &own, "a", Current::Switch)?;
        merge(&path, &other, "b", Current::Keep)?;
        for (admin, current) in [(&other, "a"), (&own, "")] {
            remove(&path, "a", Some(admin))?;
            assert_eq!(parse(&base::textfile::read(&path)?)?["current-context"], current);
        }
        Ok(())
    }

    #[test]
    fn other_files_are_refused_without_their_content() {
        for text in ["- secret", "kind: Pod", "users: secret", "token: secret\n  a: ["] {
            assert!(
                parse(text).is_err_and(|error| !error.to_string().contains("secret")),
                "{text}"
            );
        }
        assert!(parse("# empty\n").is_ok());
    }
}
