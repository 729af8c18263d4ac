//! `coracle logs`: the log of a cluster's process, whole or of one part or node.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context, bail};
use http_ports::Owner;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::exit::Usage;
use local::output::printable;
use run_process::built_in::recent::{ACCESS_LOG, Line};
use run_process::built_in::{EDGE, KINDS};
use run_process::endpoint;

use super::log_source::Source;
use super::objects;

const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The main parts that have no pod.
const WITHOUT_POD: [&str; 3] = ["kubelet", "certificates", "registry"];

#[derive(Debug, clap::Args)]
pub struct LogsArguments {
    /// One of the components that `coracle status -o json` lists, such as kubelet, apiserver or ingress [default: all]
    #[arg(value_name = "COMPONENT")]
    part: Option<String>,
    /// Keep printing new lines until the cluster stops
    #[arg(short, long)]
    follow: bool,
    /// Begin with the last N lines [default: all]
    #[arg(short = 'n', long, value_name = "N")]
    tail: Option<usize>,
    /// Only the lines about this node
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    #[command(flatten)]
    choice: ClusterChoice,
}

pub fn run(arguments: &LogsArguments) -> anyhow::Result<()> {
    let cluster = arguments.choice.existing(Intent::Use)?;
    let is_of_proxy =
        arguments.part.as_deref().is_some_and(|name| [EDGE.part, EDGE.name].contains(&name));
    let owner = if is_of_proxy { owner_of_ports(&cluster) } else { Owner::BuiltIn };
    if owner != Owner::BuiltIn {
        eprintln!(
            "note: the ports 80 and 443 belong to {}; `kubectl -n kube-system logs deployment/traefik` prints Traefik's log",
            printable(&owner.to_string())
        );
    }
    let part =
        arguments.part.as_deref().map(|name| part(name, &part_names(&cluster))).transpose()?;
    let own_log =
        arguments.node.as_deref().map(|name| log_of(name, &cluster)).transpose()?.flatten();
    let is_wanted = |line: &Line| match &part {
        Some(part) => is_of_part(line, part),
        None => line.part != ACCESS_LOG,
    };
    // Only the process knows the part of a line that is in no part's span.
    let memory = Source::memory(&cluster);
    let source = match part {
        _ if own_log.is_some() => own_log.map(|path| Source::File { path, offset: 0 }),
        Some(_) => memory.or_else(|| Source::lasting(&cluster)),
        None => Source::lasting(&cluster).or(memory),
    };
    let mut source = source.with_context(|| {
        format!("{cluster} has kept no log: it went to the terminal that ran it; `coracle up -d` keeps one")
    })?;
    let mut is_silent = arguments.tail != Some(0);
    let mut print = |line: Line| {
        if is_wanted(&line) {
            is_silent = false;
            println!("{}", printable(&line.text));
        }
    };
    match arguments.tail {
        Some(count) => tail(&mut source, count, &is_wanted)?.into_iter().for_each(&mut print),
        None => source.read(&mut print)?,
    }
    if arguments.follow {
        return follow(&cluster, &mut source, &mut print);
    }
    if is_silent && !owner.is_traefik() {
        eprintln!("note: there are no such lines; a cluster with --log-level debug writes more");
    }
    Ok(())
}

/// A cluster that does not answer has its log all the same.
fn owner_of_ports(cluster: &LocalCluster) -> Owner {
    let mut classes = Vec::new();
    let listed = objects::connect(&cluster.data_dir).and_then(|api| {
        objects::each(&api, &diagnosis::Kind::IngressClass.path(None), &mut |class| {
            classes.push(class);
            true
        })
    });
    listed.map_or(Owner::BuiltIn, |()| Owner::from_classes(&classes))
}

pub(super) fn tail(
    source: &mut Source,
    count: usize,
    is_wanted: &dyn Fn(&Line) -> bool,
) -> anyhow::Result<VecDeque<Line>> {
    let mut last = VecDeque::<Line>::new();
    source.read(&mut |line| {
        last.extend(is_wanted(&line).then_some(line));
        if last.len() > count {
            last.pop_front();
        }
    })?;
    Ok(last)
}

fn follow(
    cluster: &LocalCluster,
    source: &mut Source,
    print: &mut dyn FnMut(Line),
) -> anyhow::Result<()> {
    let process = || local::data_dir::holder(&cluster.data_dir);
    let first = process();
    let mut runs = first.is_some();
    while runs {
        std::thread::sleep(POLL_INTERVAL);
        // Before the read, which then has the last lines.
        runs = process() == first;
        match source.read(print) {
            // The socket goes a moment before the process.
            Err(_)
                if matches!(source, Source::Memory { .. }) && Source::memory(cluster).is_none() =>
            {
                break;
            }
            read => read?,
        }
    }
    eprintln!("{cluster} has stopped");
    Ok(())
}

/// The parts that run, or else those that may have.
pub fn part_names(cluster: &LocalCluster) -> Vec<String> {
    match endpoint::state(&cluster.data_dir) {
        Ok(state) => state.parts.into_iter().map(|part| part.name).collect(),
        Err(_) => {
            let mut parts = Vec::from_iter(KINDS.iter().map(|kind| kind.part));
            parts.dedup();
            parts.into_iter().chain(WITHOUT_POD).map(str::to_owned).collect()
        }
    }
}

/// Also takes the name of a part's pod, and a name without `kube-`.
fn part(name: &str, known: &[String]) -> Result<String, Usage> {
    let by_pod = KINDS.iter().find(|kind| kind.name == name).map_or(name, |kind| kind.part);
    let found =
        known.iter().find(|part| *part == by_pod || part.strip_prefix("kube-") == Some(name));
    found.cloned().ok_or_else(|| {
        let (name, known) = (printable(name), known.join(", "));
        Usage(format!(
            "this cluster has no component {name}; its components are {known}. The log of a pod is printed by \
             `kubectl logs {name}`"
        ))
    })
}

/// A node's log, unless that is the cluster's.
fn log_of(name: &str, cluster: &LocalCluster) -> anyhow::Result<Option<std::path::PathBuf>> {
    let roster = local::nodes::Roster::read(&cluster.data_dir)?;
    if let Some(number) = roster.find(name) {
        return Ok(roster.log(&cluster.data_dir, number));
    }
    let names: Vec<String> =
        local::nodes::list(cluster)?.into_iter().map(|node| node.name).collect();
    if !names.iter().any(|known| known == name) {
        bail!(Usage(format!(
            "the nodes with a log here are {}; for a node on another host, run the command there",
            names.join(", ")
        )));
    }
    Ok(None)
}

/// The span of a part, in text and in JSON.
pub(super) fn is_of_part(line: &Line, part: &str) -> bool {
    // A client's text may look like a span.
    if line.part == ACCESS_LOG {
        return part == EDGE.part;
    }
    line.part == part
        || line.text.contains(&format!("part{{name={part}}}"))
        || line.text.contains(&format!(r#"{{"name":"{part}""#))
        || (part == "kubelet" && line.part.is_empty() && line.text.contains(" pod{pod="))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_has_several_names_and_a_wrong_one_gets_the_list() {
        let known = ["store", "kube-scheduler", "dns"].map(str::to_owned);
        for (name, expected) in [("etcd", "store"), ("scheduler", "kube-scheduler"), ("dns", "dns")]
        {
            assert_eq!(part(name, &known).unwrap(), expected);
        }
        let refusal = part("web-0", &known).unwrap_err().0;
        assert!(
            refusal.contains("store, kube-scheduler, dns")
                && refusal.contains("kubectl logs web-0")
        );
    }

    #[test]
    fn lines_are_told_by_their_spans() {
        for (text, of_kubelet) in [
            ("INFO part{name=kubelet}: started w-1.", true),
            ("WARN pod{pod=a/b node=w-1}: no image", true),
            ("INFO part{name=kubelet-listener}: open node=w-10", false),
            (r#"{"spans":[{"name":"kubelet","name":"part"},{"node":"w-1"}]}"#, true),
        ] {
            let line = Line { part: String::new(), text: text.to_owned() };
            assert_eq!(is_of_part(&line, "kubelet"), of_kubelet, "{text}");
        }
    }
}
