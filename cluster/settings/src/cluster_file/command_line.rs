//! The replacement of `--config` and of the parts' own flags in a command line.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use local::command_line::flag_name;
use local::exit::Usage;

use super::flags::{Flags, Target};
use super::translation::{Translation, source, translate};
use crate::cluster::preload::is_archive;
use crate::flags::name_and_value;

const PART_FLAGS: [&str; 5] = [
    "--kubelet-config",
    "--kubelet-arg",
    "--kube-apiserver-arg",
    "--kube-controller-manager-arg",
    "--kube-scheduler-arg",
];
/// Flags that may come before or between the names of commands, and take a value.
const OUTER_FLAGS: [&str; 5] =
    ["--log-level", "--log-format", "--clusters-dir", "--kubeconfig", "--config"];
/// Flags that choose a cluster, so that the name in a file does not.
const CHOOSING: [&str; 4] = ["--cluster", "--data-dir", "--ephemeral", "--memory"];

// The flags that `expand` replaces, here for the help. A doc comment would become that of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct TranslatedFlags {
    /// The cluster's settings as a coracle.yaml or in kind's format, - for standard input; flags win over it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    kubelet: KubeletArguments,
    /// A flag of kube-apiserver, such as oidc-client-id=kubectl; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    kube_apiserver_arg: Vec<String>,
    /// A flag of kube-controller-manager, such as node-monitor-grace-period=20s; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    kube_controller_manager_arg: Vec<String>,
    /// A flag of kube-scheduler, such as config=scheduler.yaml; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    kube_scheduler_arg: Vec<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct KubeletArguments {
    /// A KubeletConfiguration; flags win over it
    #[arg(long, value_name = "FILE")]
    kubelet_config: Option<PathBuf>,
    /// A flag of the kubelet, such as max-pods=250; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    kubelet_arg: Vec<String>,
}

impl TranslatedFlags {
    /// Refuses those that [`expand`] has not met.
    pub fn check(&self) -> Result<(), Usage> {
        let lists =
            [&self.kube_apiserver_arg, &self.kube_controller_manager_arg, &self.kube_scheduler_arg];
        match self.config.is_none() && lists.iter().all(|list| list.is_empty()) {
            true => self.kubelet.check(),
            false => Err(misplaced()),
        }
    }
}

impl KubeletArguments {
    /// Refuses those that [`expand`] has not met.
    pub fn check(&self) -> Result<(), Usage> {
        (self.kubelet_config.is_none() && self.kubelet_arg.is_empty())
            .then_some(())
            .ok_or_else(misplaced)
    }
}

fn misplaced() -> Usage {
    Usage("with --config or a part's own flags, put all options after the command".to_owned())
}

/// The command line of the program with flags in the place of files. Warnings go to standard error: the log has not
/// started yet.
pub fn expand(line: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    let words: Vec<String> = line.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let is_ours = |word: &String| {
        PART_FLAGS.contains(&flag_name(word))
            || matches!(flag_name(word), "--config" | "--image" | "--apply")
    };
    let wants_help = |word: &String| matches!(word.as_str(), "-h" | "--help" | "--help-all");
    if !words.iter().any(is_ours) || words.iter().any(wants_help) {
        return Ok(line);
    }
    let Some((expanded, warnings)) = expand_words(words)? else { return Ok(line) };
    if let Some(word) = line.iter().find(|word| word.to_str().is_none()) {
        return Err(Usage(format!("{} is not UTF-8; rename it", word.display())));
    }
    for warning in warnings {
        eprintln!("warning: {warning}");
    }
    Ok(expanded.into_iter().map(OsString::from).collect())
}

/// The words and the warnings.
type Expanded = (Vec<String>, Vec<String>);

/// `None` for a command that takes no such flags.
pub(super) fn expand_words(mut words: Vec<String>) -> Result<Option<Expanded>, Usage> {
    let operands = operands(&words);
    let names: Vec<String> = operands.iter().map(|at| words[*at].clone()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut warnings = Vec::new();
    match names[..] {
        ["up", ..] => {
            let (name, flags) =
                settle(Target::Up, words.split_off(operands[0] + 1), &mut warnings)?;
            let is_chosen = flags.iter().any(|word| CHOOSING.contains(&flag_name(word)));
            words.extend(name.filter(|_| !is_chosen).map(|name| format!("--cluster={name}")));
            words.extend(flags);
        }
        ["server", ..] => {
            let given = words.split_off(operands[0] + 1);
            let (name, flags) = settle(Target::Server, given, &mut warnings)?;
            warnings.extend(name.map(|_| "the file's name has no effect on a server".to_owned()));
            words.extend(flags);
        }
        ["cluster", verb @ ("create" | "set"), ..] => {
            let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
            let mut given: Vec<String> = words.split_off(end).into_iter().skip(1).collect();
            let files = take(&mut words, "--config")?;
            given.extend(files.iter().map(|file| format!("--config={file}")));
            let (name, flags) = settle(Target::Up, given, &mut warnings)?;
            words.extend(name.filter(|_| verb == "create" && names.len() == 2));
            words.push("--".to_owned());
            words.extend(flags);
        }
        // The unit keeps the files, and each start reads them.
        ["install", "server", ..] => make_paths_absolute(&mut words)?,
        ["agent", ..] => {
            for file in take(&mut words, "--kubelet-config")? {
                words.push(format!("--config={file}"));
            }
            for argument in take(&mut words, "--kubelet-arg")? {
                let (name, value) = name_and_value(&argument);
                words.push(format!("--{name}={value}"));
            }
        }
        _ => return Ok(None),
    }
    Ok(Some((words, warnings)))
}

/// The name in the file, and the flags: the file's, then the parts', then the plain ones.
fn settle(
    target: Target,
    mut words: Vec<String>,
    warnings: &mut Vec<String>,
) -> Result<(Option<String>, Vec<String>), Usage> {
    let mut of_parts = Vec::new();
    for flag in PART_FLAGS {
        of_parts.extend(take(&mut words, flag)?.into_iter().map(|value| (flag, value)));
    }
    let files = take(&mut words, "--config")?;
    make_paths_absolute(&mut words)?;
    let mut parts = Flags::new(target).yielding_to(&words);
    for (flag, value) in of_parts {
        parts.add(flag, flag.trim_start_matches('-'), &value);
    }
    let (added, verdict) = parts.finish();
    warnings.extend(verdict.map_err(|refusals| Usage(refusals.to_string()))?);
    let words: Vec<String> = added.into_iter().map(|(_, word)| word).chain(words).collect();
    let file = match &files[..] {
        [] => Translation::default(),
        [file] => {
            let path = Path::new(file);
            translate(&source(path)?, path, Flags::new(target).yielding_to(&words))?
        }
        _ => return Err(Usage("--config is given twice; a cluster has one file".to_owned())),
    };
    warnings.extend(file.warnings);
    Ok((file.name, [file.flags, words].concat()))
}

/// For the flags that clap cannot tell to be paths, or that come several times.
fn make_paths_absolute(words: &mut Vec<String>) -> Result<(), Usage> {
    for flag in ["--apply", "--image"] {
        for value in take(words, flag)? {
            let is_path = flag == "--apply" || is_archive(&value, Path::new("."));
            let path =
                std::path::absolute(&value).ok().filter(|_| is_path && !value.contains("://"));
            words.push(format!("{flag}={}", path.map_or(value, |path| path.display().to_string())));
        }
    }
    Ok(())
}

/// The positions of the names of commands and of their operands, as far as [`OUTER_FLAGS`] let one tell.
fn operands(words: &[String]) -> Vec<usize> {
    let before_flags = (1..words.len()).take_while(|at| words[*at] != "--");
    let is_value = |at: usize| OUTER_FLAGS.contains(&words[at - 1].as_str());
    before_flags.filter(|at| !words[*at].starts_with('-') && !is_value(*at)).collect()
}

/// Removes each `flag VALUE` and `flag=VALUE`, and returns the values.
fn take(words: &mut Vec<String>, flag: &str) -> Result<Vec<String>, Usage> {
    let mut values = Vec::new();
    while let Some(at) = words.iter().position(|word| flag_name(word) == flag) {
        let word = words.remove(at);
        let follows =
            words.get(at).is_some_and(|next| flag.ends_with("-arg") || !next.starts_with("--"));
        values.push(match word.split_once('=') {
            Some((_, value)) if !value.is_empty() => value.to_owned(),
            None if follows => words.remove(at),
            _ => return Err(Usage(format!("{flag} needs a value"))),
        });
    }
    Ok(values)
}
