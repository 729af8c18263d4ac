//! The settings of a host that its previous binary refuses.
//!
//! One on the command line or in a `coracle.yaml` stops a rollback before any restart. Others are named and left out,
//! because the newer release derives some by itself from k3s's file and variables.

use std::path::Path;

use anyhow::{Context, ensure};
use local::command_line::{CommandLine, flag_name};
use settings::cluster_file::API_VERSION;
use settings::{Record, key};

use super::previous;
use super::rollback::next_settings;

/// Fails if the user has given process `pid` such a setting. Returns the flags that a rollback leaves out.
pub fn check(pid: u32, data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let command = crate::instance::record(data_dir)?.command_line(data_dir);
    let refused = refused_flags(&command, data_dir)?;
    if refused.is_empty() {
        return Ok(refused);
    }
    let directory = std::fs::read_link(format!("/proc/{pid}/cwd"))?;
    let given = Record::unresolved(&CommandLine::of_process(pid)?.0, &directory)?.values;
    let typed = given.words();
    let file = given.get(key!("config")).map(Path::new);
    // A file that can no longer be read may have had any setting.
    let has_own_file = file.is_some_and(|file| {
        let text = file.is_file().then(|| base::textfile::read(file).ok()).flatten();
        text.is_none_or(|text| text.contains(API_VERSION))
    });
    let is_chosen = |flag: &&str| has_own_file || typed.iter().any(|word| flag_name(word) == *flag);
    let chosen: Vec<&str> = refused.iter().map(String::as_str).filter(is_chosen).collect();
    ensure!(
        chosen.is_empty(),
        "the previous release does not know {}; restart this host without that setting, and repeat the rollback",
        chosen.join(", ")
    );
    Ok(refused)
}

/// As [`check`], for a host that is down. It may be unable to restart, so no recorded flag stops it.
pub fn check_stopped(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    // A damaged record must not bar the way back, whose start does not need it.
    let Ok(record) = next_settings(data_dir) else { return Ok(Vec::new()) };
    refused_flags(&record.command_line(data_dir), data_dir)
}

/// Removes the flags that the previous binary refuses. `command` is a role with one word for each flag.
pub fn remove(command: &mut CommandLine, data_dir: &Path) -> anyhow::Result<()> {
    let refused = refused_flags(command, data_dir)?;
    command.0.retain(|word| !refused.iter().any(|flag| flag == flag_name(word)));
    Ok(())
}

fn refused_flags(command: &CommandLine, data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let (role, words) = command.0.split_first().context("the host's command line is empty")?;
    let takes = |words: &[String]| previous::takes(data_dir, role, words);
    let mut refused = Vec::new();
    if takes(words)? {
        return Ok(refused);
    }
    for word in words {
        if !takes(std::slice::from_ref(word))? {
            refused.push(flag_name(word).to_owned());
        }
    }
    refused.dedup();
    Ok(refused)
}
