//! The command line of `coracle up`, and its flags in the form in which they are saved.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, ValueHint};
use settings::logging::LogOptions;

use super::operate;

#[derive(Debug, clap::Args)]
pub struct UpArguments {
    #[command(flatten)]
    pub launch: operate::cluster::Launch,
    #[command(flatten)]
    pub options: settings::cluster::options::Options,
}

/// `line` is the whole command line.
pub fn run(arguments: UpArguments, line: &[OsString]) -> anyhow::Result<()> {
    let mut words: Vec<String> =
        line.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    if let Some(at) = words.iter().position(|word| word == "up") {
        words.remove(at);
    }
    if arguments.launch.detach {
        return arguments.launch.detach(&words, &operate::host());
    }
    arguments.launch.apply(&words, &operate::host())?;
    run::up::run(arguments.options)
}

/// The flags among `words`, each as one word with its full name and with absolute paths. They may be a part
/// of a cluster's flags, so none requires another.
pub fn flags(words: &[String]) -> anyhow::Result<Vec<String>> {
    let command = clap::Command::new("coracle up").no_binary_name(true).args_override_self(true);
    let mut command = UpArguments::augment_args(LogOptions::augment_args(command))
        .mut_args(|flag| flag.requires(Resettable::<clap::Id>::Reset).env(None::<&'static str>));
    let matches = command
        .try_get_matches_from_mut(words)
        .map_err(|error| operate::usage(&error, &[&["up".to_owned()], words].concat()))?;
    let mut flags = Vec::new();
    for flag in command.get_arguments() {
        flags.extend(spell(flag, &matches)?);
    }
    Ok(flags)
}

fn spell(flag: &Arg, matches: &ArgMatches) -> anyhow::Result<Vec<String>> {
    let id = flag.get_id().as_str();
    let is_given = matches.value_source(id) == Some(ValueSource::CommandLine);
    let Some(name) = flag.get_long().filter(|_| is_given) else { return Ok(Vec::new()) };
    let values = matches.get_raw(id).into_iter().flatten().map(|value| absolute(flag, value));
    let mut values = values.collect::<anyhow::Result<Vec<_>>>()?;
    if !flag.get_action().takes_values() || values.is_empty() {
        return Ok(vec![format!("--{name}")]);
    }
    if let Some(delimiter) = flag.get_value_delimiter() {
        values = vec![values.join(&delimiter.to_string())];
    }
    Ok(values.iter().map(|value| format!("--{name}={value}")).collect())
}

fn absolute(flag: &Arg, value: &OsStr) -> anyhow::Result<String> {
    let text = value.to_string_lossy();
    let is_path = matches!(
        flag.get_value_hint(),
        ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath
    );
    // Such flags also take words for standard output and for no directory, and sockets as URLs.
    if !is_path || matches!(&*text, "" | "-" | "none") || text.contains("://") {
        return Ok(text.into_owned());
    }
    Ok(std::path::absolute(Path::new(value))?.display().to_string())
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_spelling_of_a_flag_is_saved_as_one() -> anyhow::Result<()> {
        let here = std::env::current_dir()?;
        for (given, saved) in [
            ("-d", "--detach".to_owned()),
            ("--nodes 3", "--nodes=3".to_owned()),
            ("--pod-network-cidr=10.1.0.0/16", "--cluster-cidr=10.1.0.0/16".to_owned()),
            ("--ingress-http-port 81", "--ingress-http-port=81".to_owned()),
            ("--authorization-mode Node,RBAC", "--authorization-mode=Node,RBAC".to_owned()),
            ("--pod-logs-dir none", "--pod-logs-dir=none".to_owned()),
            ("--audit-log-path -", "--audit-log-path=-".to_owned()),
            ("--token-auth-file a", format!("--token-auth-file={}/a", here.display())),
        ] {
            let words: Vec<String> = given.split(' ').map(str::to_owned).collect();
            assert_eq!(super::flags(&words)?, [saved], "{given}");
        }
        Ok(())
    }
}
