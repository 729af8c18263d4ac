//! Every command of ours that a message of the product gives is one that the binary takes.
//!
//! The sources are searched, so that a new message needs no entry anywhere. That advice has its effect is tested on
//! running clusters, in `tests/e2e/advice.rs`.

use std::path::{Path, PathBuf};

use clap::CommandFactory;
use clap::error::ErrorKind;

use crate::cli::Cli;

const PARTS: [&str; 7] =
    ["apiserver", "certs", "cluster", "controller-manager", "kubelet-lite", "network", "store"];

fn sources(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).expect("readable") {
        let path = entry.expect("readable").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && !["target", "tests"].contains(&&*name) {
            sources(&path, found);
        } else if name.ends_with(".rs") && !name.ends_with("_test.rs") {
            found.push(path);
        }
    }
}

/// The commands in the string literals of a file's code, each up to its first placeholder.
fn commands(source: &str) -> Vec<String> {
    let code = source.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    let lines = code.lines().map(str::trim_start).filter(|line| !line.starts_with("//"));
    let joined = lines.collect::<Vec<_>>().join("\n").replace("\\\n", "");
    let starts = joined.match_indices("coracle ").map(|(index, _)| index);
    let is_command = |index: &usize| {
        ["`", "`sudo ", "`{sudo}", "format!(\""]
            .iter()
            .any(|start| joined[..*index].ends_with(start))
    };
    let whole_words = |index: usize| {
        let text =
            joined[index..].split(['`', '"', '#', '|', '&', '\n']).next().unwrap_or_default();
        let words = text.split(' ').filter(|word| !word.is_empty());
        words.take_while(|word| !word.contains(['{', '…', '\\'])).collect::<Vec<_>>().join(" ")
    };
    starts.filter(is_command).map(whole_words).collect()
}

/// A placeholder may have been cut off, or stand for a value, so only words that the binary does not know count.
fn fault(program: &mut clap::Command, line: &str) -> Option<String> {
    let error = program.try_get_matches_from_mut(line.split(' ')).err()?;
    let is_unknown = matches!(
        error.kind(),
        ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand | ErrorKind::ArgumentConflict
    );
    is_unknown.then(|| error.to_string().lines().next().unwrap_or_default().to_owned())
}

#[test]
fn every_command_in_a_message_is_one_of_ours() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut files = Vec::new();
    PARTS.iter().for_each(|part| sources(&root.join(part), &mut files));
    let mut program = Cli::command();
    let (mut count, mut faults) = (0, Vec::new());
    for file in files {
        for line in commands(&std::fs::read_to_string(&file).expect("readable")) {
            count += 1;
            let fault = fault(&mut program, &line);
            faults.extend(fault.map(|fault| format!("{}: {line}: {fault}", file.display())));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(count > 150, "only {count} commands were found");
    assert!(fault(&mut program, "coracle up --ingres").is_some());
}
