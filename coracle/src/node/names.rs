//! The names of clusters, nodes, images and parts, for the completion scripts.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Arg;
use container_runtime::image::Store;
use local::choice::{ClusterChoice, Intent, Places};

use crate::help::position::{Position, locate};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Cluster,
    Node,
    Image,
    Part,
}

/// Prints the names, and leaves the choice among them to the shell. Fails if the word is no name.
pub fn run(words: &[OsString]) -> ExitCode {
    let words = crate::completion::split(words);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let Some(kind) = wanted(&crate::cli::description(), &words) else { return ExitCode::FAILURE };
    // A prompt is no place for errors: the command itself will tell them.
    names(kind, &words).unwrap_or_default().iter().for_each(|name| println!("{name}"));
    ExitCode::SUCCESS
}

fn wanted(root: &clap::Command, words: &[&str]) -> Option<Kind> {
    let (typed, before) = words.split_last()?;
    if typed.starts_with('-') || before.contains(&"--") {
        return None;
    }
    let Position { path, operands, awaited, .. } = locate(root, before);
    match (awaited.map(Arg::get_long), path.as_str(), operands) {
        (Some(Some("cluster")), ..) => Some(Kind::Cluster),
        (Some(Some("node")), ..) => Some(Kind::Node),
        (Some(_), ..) => None,
        (None, "start" | "down" | "rm" | "status", 0) => Some(Kind::Cluster),
        (None, "node stop" | "node start" | "node rm", 0) => Some(Kind::Node),
        (None, "image rm", _) | (None, "image export", 0) => Some(Kind::Image),
        (None, "logs", 0) => Some(Kind::Part),
        (None, "cluster create" | "cluster list", _) => None,
        (None, path, _) => (path.starts_with("cluster ") && operands == 0).then_some(Kind::Cluster),
    }
}

fn names(kind: Kind, words: &[&str]) -> anyhow::Result<Vec<String>> {
    let value = |flag: &str| words.windows(2).find(|pair| pair[0] == flag).map(|pair| pair[1]);
    let choice = ClusterChoice {
        cluster: value("--cluster").map(str::to_owned),
        data_dir: value("--data-dir").map(Into::into),
    };
    let chosen = || choice.decide(Intent::Use).map(|chosen| chosen.cluster);
    Ok(match kind {
        Kind::Cluster => {
            Places::of_user()?.list()?.into_iter().filter_map(|one| one.name).collect()
        }
        Kind::Node => local::nodes::list(&chosen()?)?.into_iter().map(|node| node.name).collect(),
        Kind::Part => operate::inspect::logs::part_names(&chosen()?),
        Kind::Image => {
            let path = local::data_dir::images_path(&chosen()?.data_dir);
            // Opening would create it.
            let images = if path.is_dir() { Store::open(path)?.list()? } else { Vec::new() };
            let references = images.iter().flat_map(|image| &image.references);
            references.map(|reference| familiar(reference).to_owned()).collect()
        }
    })
}

/// As people type it.
fn familiar(reference: &str) -> &str {
    let short = reference.strip_prefix("docker.io/").unwrap_or(reference);
    reference.strip_prefix("docker.io/library/").unwrap_or(short)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_of_a_word_tells_its_kind() {
        let root = crate::cli::description();
        for (line, expected) in [
            ("rm ", Some(Kind::Cluster)),
            ("cluster stop d", Some(Kind::Cluster)),
            ("image list --cluster ", Some(Kind::Cluster)),
            ("logs -f --tail 5 ku", Some(Kind::Part)),
            ("logs --node ", Some(Kind::Node)),
            ("node delete ", Some(Kind::Node)),
            ("image remove a ", Some(Kind::Image)),
            ("image export a ", None),
            ("cluster create ", None),
            ("rm --data-dir ", None),
            ("rm --", None),
            ("", None),
        ] {
            assert_eq!(wanted(&root, &line.split(' ').collect::<Vec<_>>()), expected, "{line}");
        }
    }
}
