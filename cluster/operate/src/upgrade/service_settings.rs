//! The check that the previous binary knows the settings in a service's unit, drop-ins and `coracle.yaml`.
//!
//! systemd starts the service from these files as they are now, so the record of its last start does not tell.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use local::command_line::flag_name;
use local::files::{self, cannot};
use local::service::unit::Service;
use local::systemd::{Manager, Unit};
use settings::cluster_file::{self, API_VERSION};
use settings::{Record, Role, Values, key, switches};

use super::previous::takes;
use crate::service_command::{ServiceCommand, unit_text};

/// The parents of `systemd/system` and `systemd/user`, by precedence.
const UNIT_ROOTS: [&str; 4] = ["/etc", "/run", "/usr/local/lib", "/usr/lib"];

/// Returns the place of the settings that it could not check, with the reason. `pid` is the running host.
pub fn check(data_dir: &Path, pid: Option<u32>) -> anyhow::Result<Option<String>> {
    let running = pid.and_then(Unit::of_process);
    if pid.is_some() && running.is_none() {
        return Ok(None);
    }
    let Some(service) = Service::of_directory(data_dir) else {
        return Ok(running.map(|unit| format!("{}, which is a custom unit", unit.name)));
    };
    let (command, directory) = read_command(&service)?;
    let mut numbered = command.words.iter().enumerate();
    let Some((at, role)) = numbered.find_map(|(at, word)| Some((at, Role::named(word)?))) else {
        return Ok(Some(format!("{}, which starts a wrapper", service.unit.name)));
    };
    let words = &command.words[at..];
    let previous = Previous { data_dir, role };
    let place = format!("the ExecStart that `{}` shows", service.unit.command("cat"));
    let given = Record::unresolved(words, &directory)
        .with_context(|| format!("cannot check {place}"))?
        .values;
    previous.require_known(&given, &place)?;

    // `PlainUnit` replaces only a command that is one line of our own unit.
    let unit = base::textfile::read(&service.unit_file())?;
    let start = format!("ExecStart={}", last_value(&command, "ExecStart").unwrap_or_default());
    if !service.is_ours() || !unit.lines().any(|line| line.trim_end() == start) {
        previous.require_switches(words, &place)?;
    }

    let Some(file) = given.get(key!("config")).map(str::to_owned) else { return Ok(None) };
    if command.is_uncertain && !Path::new(&file).exists() {
        return Ok(Some(format!("{file}, whose path only systemd can resolve")));
    }
    let unusable = "the service would not start with its --config";
    if !cluster_file::config_text(Path::new(&file)).context(unusable)?.contains(API_VERSION) {
        return Ok(Some(format!("{file}, which is not in Coracle's own format")));
    }
    let resolved = cluster_file::resolve(role, given, &directory).context(unusable)?;
    previous.require_known(&resolved.record.values, &file)?;
    Ok(None)
}

/// The service's command and its working directory.
fn read_command(service: &Service) -> anyhow::Result<(ServiceCommand, PathBuf)> {
    let home = std::env::home_dir().unwrap_or_default();
    let (folder, default_directory) = match service.unit.manager {
        Manager::System => ("systemd/system", Path::new("/")),
        Manager::User => ("systemd/user", home.as_path()),
    };
    let mut directories = vec![files::parent(&service.unit_file()).to_path_buf()];
    directories.extend(UNIT_ROOTS.map(|root| Path::new(root).join(folder)));
    let text = unit_text(&directories, service.unit.name.trim_end_matches(".service"))?;
    let parts: Vec<String> =
        text.split("%%").map(|part| part.replace("%h", &home.to_string_lossy())).collect();
    let command = ServiceCommand::of_unit(&parts.join("%%"), &|file| {
        files::optional(std::fs::read_to_string(file)).with_context(cannot("read", Path::new(file)))
    })?;
    let chosen = last_value(&command, "WorkingDirectory").map(|path| path.trim_start_matches('-'));
    let directory = match chosen {
        Some("~") => home.clone(),
        Some(path) => PathBuf::from(path),
        None => default_directory.to_path_buf(),
    };
    Ok((command, directory))
}

fn last_value<'a>(command: &'a ServiceCommand, key: &str) -> Option<&'a str> {
    command.directives.iter().rfind(|(name, _)| name == key).map(|(_, value)| value.as_str())
}

struct Previous<'a> {
    data_dir: &'a Path,
    role: Role,
}

impl Previous<'_> {
    /// Asks with a placeholder for each value, since all users could read a secret on the command line.
    fn require_known(&self, values: &Values, place: &str) -> anyhow::Result<()> {
        let mut words = values.words();
        words.extend(values.switched_off().map(|switch| switch.flag("false")));
        let mut flags: Vec<&str> = words.iter().map(|word| flag_name(word)).collect();
        flags.dedup();
        flags.retain(|flag| matches!(self.takes(&format!("{flag}=x")), Ok(false)));
        ensure!(
            flags.is_empty(),
            "the previous release does not know {}; remove that from {place}, and repeat the rollback",
            flags.join(", ")
        );
        Ok(())
    }

    fn require_switches(&self, words: &[String], place: &str) -> anyhow::Result<()> {
        let words: Vec<OsString> = words.iter().map(OsString::from).collect();
        let off = switches::normalize(&self.role.command(), &words).off;
        for word in off.iter().map(|switch| format!("--{switch}=false")) {
            if !matches!(self.takes(&word), Ok(true)) {
                bail!(
                    "the previous release refuses {word}; remove that from {place}, turn the switch off in the \
                     file of --config, and repeat the rollback"
                );
            }
        }
        Ok(())
    }

    fn takes(&self, word: &str) -> anyhow::Result<bool> {
        takes(self.data_dir, self.role.name(), &[word.to_owned()])
    }
}
