//! The command of a service: checked, and independent of the shell in which it was typed.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use local::choice::{ClusterChoice, Intent, Places, Reason};
use local::command_line::{CommandLine, flag_name};
use local::systemd::{self, Manager};
use settings::cluster_file::Resolved;
use settings::flags::declares;
use settings::kinds::Kind;
use settings::kubelet::upstream;
use settings::{Record, Role, Values, cluster_file, key};

use super::Install;
use crate::{Host, backup};

/// The variables by which a user's clusters have their places.
const PLACE_VARIABLES: [&str; 2] = ["XDG_DATA_HOME", "CORACLE_CLUSTERS_DIR"];

pub struct Job {
    pub line: CommandLine,
    /// For a file of its own, because all users can read units and command lines.
    pub token: Option<String>,
    pub data_dir: PathBuf,
    /// The directory of its backups.
    pub repository: Option<PathBuf>,
    /// Assignments of variables.
    pub environment: Vec<String>,
    /// Its settings, if it runs a control plane.
    pub record: Option<Record>,
}

impl Job {
    pub fn new(install: &Install, host: &Host) -> anyhow::Result<Self> {
        let (role, flags, root) =
            (install.words[0].as_str(), &install.words[1..], install.root.as_deref());
        ensure!(
            role != "up"
                || !flags
                    .iter()
                    .any(|word| ["-d", "--detach", "--cluster"].contains(&flag_name(word))),
            "systemd runs a service in the background, by its --data-dir; leave out -d and --cluster"
        );
        let (flags, warning) = match Role::named(role) {
            Some(role) => settings::host_words::respell(role, flags)?,
            None if role == "kubelet" => upstream::without_unread(
                flags,
                <settings::kubelet::options::Options as clap::Args>::augment_args,
            )?,
            None => (flags.to_vec(), Vec::new()),
        };
        warning.iter().for_each(|warning| eprintln!("warning: {warning}"));
        let command = Role::named(role).map_or_else(|| (host.command)(role), Role::command);
        let mut values = host.read(&command, &flags)?;
        let mut line = vec![role.to_owned()];
        let mut repository = None;
        let mut resolved = match Role::named(role) {
            Some(role) => {
                let resolved = resolve(role, &mut values, install)?;
                line.extend(resolved.name.map(|name| format!("--cluster={name}")));
                resolved.record.values
            }
            None => {
                let mut words = Vec::from_iter(flags.iter().map(Into::into));
                if role == "kubelet" {
                    words = upstream::translate(words)?;
                }
                let words = settings::switches::normalize(&command, &words).words;
                let parsed = command.clone().no_binary_name(true).try_get_matches_from(words);
                parsed.map_err(local::exit::Usage::from)?;
                if role == "backup" {
                    let arguments: backup::Arguments =
                        values.part().map_err(local::exit::Usage::from)?;
                    settle_backup(&arguments, &mut values, root)?;
                    repository = arguments.location.directory();
                }
                values.clone()
            }
        };
        let mut inherited = resolved.left_to_environment(&command);
        if resolved.has(key!("token-file")) {
            inherited.take(key!("token"));
        }
        values.overlay(inherited.clone());
        resolved.overlay(inherited);
        let token = values.take(key!("token")).and_then(|mut items| items.pop());
        if token.is_some() {
            values.set(key!("token-file"), Kind::Input, systemd::installed_token(role).display());
        }
        if let Some((name, ..)) = values.entries().find(|(_, kind, _)| *kind == Kind::Secret) {
            anyhow::bail!(
                "all users can read a service's flags; put {name} into the file of --config"
            );
        }
        if !resolved.has(key!("data-dir")) && !resolved.has(key!("root-dir")) {
            local::choice::confinement::refuse_default("--data-dir")?;
        }
        let default = match role {
            "kubelet" => "/var/lib/kubelet".into(),
            _ => places(install)?.default_data_dir,
        };
        // Earlier releases refuse `--switch=false`, so a unit has it only where it can override something.
        // A server or an agent may also get k3s's file from the unit's file of variables.
        let has_file = values.names().any(|key| key.belongs_to::<cluster_file::Sources>());
        if has_file || matches!(role, "server" | "agent") {
            line.extend(values.overriding_words());
        } else {
            line.extend(values.words());
        }
        Ok(Self {
            line: CommandLine(line),
            token,
            data_dir: resolved
                .get(key!("data-dir"))
                .or(resolved.get(key!("root-dir")))
                .map_or(default, PathBuf::from),
            environment: match install.manager() {
                Manager::System => Vec::new(),
                Manager::User => PLACE_VARIABLES.into_iter().filter_map(assignment).collect(),
            },
            repository,
            record: Role::named(role)
                .filter(|role| matches!(role, Role::Up | Role::Server))
                .map(|role| Record { role, values: resolved }),
        })
    }
}

fn places(install: &Install) -> anyhow::Result<Places> {
    match install.manager() {
        Manager::System => Ok(Places::of_root()),
        Manager::User => Places::of_user(),
    }
}

/// `NAME=PATH` for a variable that has a path.
fn assignment(name: &str) -> Option<String> {
    Some(format!("{name}={}", std::path::absolute(std::env::var_os(name)?).ok()?.display()))
}

/// Applies kind's conventions as `up` would to the service's cluster.
fn fit_to_kind(resolved: &mut Resolved, install: &Install) -> anyhow::Result<()> {
    if resolved.record.role != Role::Up {
        return Ok(());
    }
    let places = places(install)?;
    let mut values = resolved.record.values.clone();
    values.overlay(resolved.record.values.left_to_environment(&Role::Up.command()));
    let mut cluster = match (values.get(key!("data-dir")), &resolved.name) {
        (Some(data_dir), _) => places.at(Path::new(data_dir))?,
        (None, Some(name)) => places.named(name),
        (None, None) => places.of_up(),
    };
    if let Some(root) = &install.root {
        cluster.data_dir = root.join(cluster.data_dir.strip_prefix("/")?);
    }
    match install.print || install.root.is_some() {
        true => resolved.fit(Some(&cluster)).map(drop),
        false => resolved.prepare(Some(&cluster)),
    }
}

/// Leaves in `values` what the unit keeps, and returns all settings that follow from that. The cluster keeps its
/// name only if that chooses the data directory.
fn resolve(role: Role, values: &mut Values, install: &Install) -> anyhow::Result<Resolved> {
    let fit = |resolved: &mut _| fit_to_kind(resolved, install);
    let (mut resolved, kept) =
        cluster_file::for_service(role, values.clone(), Path::new("."), fit)?;
    *values = kept;
    resolved.warn();
    let record = &mut resolved.record;
    ensure!(!record.is_temporary(), "a service keeps its data; leave out --ephemeral and --memory");
    // A host that is only prepared may get its files, and root, later.
    if role == Role::Up || install.starts() {
        record.check()?;
    } else if role == Role::Server {
        let all: settings::server::ServerSettings = record.settings()?;
        all.flags.check(&all.up)?;
    } else {
        record.settings::<settings::agent::AgentSettings>()?;
    }
    if role != Role::Up || record.values.has(key!("data-dir")) {
        resolved.name = None;
    }
    if let Some(name) = &resolved.name {
        record.values.set(
            key!("data-dir"),
            Kind::Directory,
            places(install)?.named(name).data_dir.display(),
        );
    }
    Ok(resolved)
}

/// Names the chosen cluster: the service has neither this environment nor its context.
fn settle_backup(
    arguments: &backup::Arguments,
    values: &mut Values,
    root: Option<&Path>,
) -> anyhow::Result<()> {
    ensure!(arguments.every.is_some(), "scheduled backups need --every");
    arguments.location.check_for_service()?;
    values.retain(|key| key == key!("data-dir") || !declares::<ClusterChoice>(key.name()));
    let choice = &arguments.choice;
    let chosen = match root {
        // The clusters of this host say nothing about an image of another.
        Some(_) => choice.named_or_default()?,
        None => choice.decide(Intent::Save)?,
    };
    if !matches!(chosen.reason, Reason::UpRuns | Reason::Default) {
        values.set(key!("data-dir"), Kind::Directory, chosen.cluster.data_dir.display());
    }
    chosen.announce();
    Ok(())
}
