//! The steps of a command, and the choice among them.

use anyhow::Context;
use local::exit::Usage;

/// Name, summary and work.
pub type Phase<T> = (&'static str, &'static str, fn(&T) -> anyhow::Result<()>);

pub fn help<T>(phases: &[Phase<T>]) -> String {
    phases.iter().fold("Phases:".to_owned(), |text, (name, summary, _)| {
        format!("{text}\n  {name:23}{summary}")
    })
}

/// Splits `[phase NAME [all]] REST…`, where at most `others` words remain.
pub fn split(words: &[String], others: usize) -> Result<(Option<&str>, &[String]), Usage> {
    let (only, rest) = match words {
        [phase, name, all, rest @ ..] if phase == "phase" && all == "all" => {
            (Some(name.as_str()), rest)
        }
        [phase, name, rest @ ..] if phase == "phase" => (Some(name.as_str()), rest),
        _ => (None, words),
    };
    if rest.len() > others {
        return Err(Usage(
            "unexpected argument: a phase runs whole, as `phase NAME`; --help lists them"
                .to_owned(),
        ));
    }
    Ok((only, rest))
}

pub fn select<T>(
    all: &[Phase<T>],
    only: Option<&str>,
    skipped: &[&str],
) -> Result<Vec<Phase<T>>, Usage> {
    let names: Vec<&str> = all.iter().map(|(name, ..)| *name).collect();
    if let Some(unknown) = skipped.iter().chain(&only).find(|name| !names.contains(name)) {
        return Err(Usage(format!(
            "there is no phase {unknown:?}, only {}: one process is all components",
            names.join(", ")
        )));
    }
    let is_chosen = |name: &str| only.map_or(!skipped.contains(&name), |only| only == name);
    Ok(all.iter().filter(|(name, ..)| is_chosen(name)).copied().collect())
}

pub fn describe<T>(phases: &[Phase<T>]) {
    phases.iter().for_each(|(name, summary, _)| println!("[dry-run] {name}: {summary}"));
}

pub fn run<T>(phases: &[Phase<T>], state: &T) -> anyhow::Result<()> {
    phases.iter().try_for_each(|(name, summary, work)| {
        println!("[{name}] {summary}");
        work(state).with_context(|| format!("phase {name}"))
    })
}
