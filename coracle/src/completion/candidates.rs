//! The words that may stand at the cursor. The shell chooses among them by what is typed.

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Arg, ValueHint};
use local::choice::kubeconfigs;
use local::kubernetes::{Api, elements, text};
use local::login::{Kubeconfigs, Selection};

use crate::help::position::locate;

/// The prompt waits this long for a cluster.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Fails if the word is neither a name nor a value, or is a path, which the shell completes itself.
pub fn print_values(arguments: &[OsString]) -> ExitCode {
    if crate::node::print_names(arguments) == ExitCode::SUCCESS {
        return ExitCode::SUCCESS;
    }
    let (root, words) = (crate::cli::description(), split(arguments));
    let before = &words[..words.len().saturating_sub(1)];
    let Some(values) = locate(&root, before).awaited.and_then(|flag| values(flag, before)) else {
        return ExitCode::FAILURE;
    };
    values.iter().for_each(|value| println!("{value}"));
    ExitCode::SUCCESS
}

pub fn print_words(arguments: &[OsString]) -> ExitCode {
    let words = commands_and_flags(&crate::cli::description(), &split(arguments));
    words.iter().for_each(|word| println!("{word}"));
    if words.is_empty() { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Has `--cluster=dev` as two words.
pub fn split(arguments: &[OsString]) -> Vec<String> {
    let pieces = |word: &OsString| {
        let word = word.to_string_lossy();
        let count = if word.starts_with("--") { 2 } else { 1 };
        word.splitn(count, '=').map(str::to_owned).collect::<Vec<_>>()
    };
    arguments.iter().flat_map(pieces).collect()
}

fn commands_and_flags(root: &clap::Command, words: &[String]) -> Vec<String> {
    let Some((typed, before)) = words.split_last() else { return Vec::new() };
    let at = locate(root, before);
    if at.awaited.is_some() || before.iter().any(|word| word == "--") {
        return Vec::new();
    }
    let shown = at.command.get_arguments().filter(|argument| !argument.is_hide_set());
    if typed.starts_with('-') {
        return shown.filter_map(Arg::get_long).map(|name| format!("--{name}")).collect();
    }
    let children = if at.operands == 0 { at.children() } else { Vec::new() };
    let operand = shown.filter(|argument| argument.is_positional()).nth(at.operands);
    let commands = children.into_iter().map(|child| child.command.get_name().to_owned());
    commands.chain(operand.into_iter().flat_map(listed_values)).collect()
}

/// `None` if the value may be a path.
fn values(flag: &Arg, before: &[String]) -> Option<Vec<String>> {
    let listed = listed_values(flag);
    if !listed.is_empty() {
        return Some(listed);
    }
    if flag.get_long() == Some("namespace") {
        // A prompt is no place for errors: the command itself will tell them.
        return Some(namespaces(before).unwrap_or_default());
    }
    let name = flag.get_value_names()?.first()?.as_str();
    let is_path = ["FILE", "DIR", "PATH"].iter().any(|word| name.contains(word))
        || flag.get_value_hint() != ValueHint::Unknown;
    // Placeholders are in capitals, as in `N|auto`.
    let literals =
        name.split('|').filter(|word| word.bytes().all(|byte| byte.is_ascii_lowercase()));
    (!is_path).then(|| literals.map(str::to_owned).collect())
}

fn listed_values(argument: &Arg) -> Vec<String> {
    let all = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
    all.map(|value| value.get_name().to_owned()).collect()
}

fn namespaces(before: &[String]) -> anyhow::Result<Vec<String>> {
    let value = |flag: &str| before.windows(2).find(|pair| pair[0] == flag).map(|pair| &pair[1]);
    let choice = local::choice::ClusterChoice {
        cluster: value("--cluster").cloned(),
        data_dir: value("--data-dir").map(Into::into),
    };
    let files = match (value("--kubeconfig"), choice.explicit()?) {
        (Some(file), _) => vec![file.into()],
        (None, Some((cluster, _))) => vec![cluster.kubeconfig()],
        (None, None) => kubeconfigs(),
    };
    let context = value("--context").cloned();
    let selection = Selection { configs: Kubeconfigs::peek(&files), context, impersonated: None };
    // An empty credential keeps a plug-in from opening a browser at a key press.
    let login = selection.log_in(Some(Default::default()))?;
    let list =
        Api::with_login(&selection, login)?.with_timeout(TIMEOUT).get("/api/v1/namespaces")?;
    let names = elements(&list["items"]).iter().map(|item| text(item, "/metadata/name"));
    Ok(names.map(local::output::printable).collect())
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        split(&line.split(' ').map(OsString::from).collect::<Vec<_>>())
    }

    #[test]
    fn a_flag_offers_its_values_and_only_a_path_offers_files() {
        let root = crate::cli::description();
        for (line, expected) in [
            ("up --runtime", Some("auto containers cri hollow none")),
            ("version -o", Some("text json")),
            ("up --nodes", Some("")),
            ("up --data-dir", None),
            ("up --apply", None),
            ("up --mount", None),
        ] {
            let flag = locate(&root, &words(line)).awaited.expect(line);
            assert_eq!(values(flag, &[]).map(|all| all.join(" ")).as_deref(), expected, "{line}");
        }
    }

    #[test]
    fn commands_and_flags_are_those_of_the_place() {
        let root = crate::cli::description();
        for (line, expected) in [
            ("", Some("kubectl")),
            ("image ", Some("import")),
            ("up -d --", Some("--data-dir")),
            ("store --", Some("--peer-trusted-ca-file")),
            ("certs gencert --", Some("--renewca")),
            ("completion ", Some("zsh")),
            ("up --data-dir ", None),
            ("run -- ", None),
        ] {
            let found = commands_and_flags(&root, &words(line));
            let fits =
                expected.map_or(found.is_empty(), |word| found.iter().any(|one| one == word));
            assert!(fits, "{line}: {found:?}");
        }
    }
}
