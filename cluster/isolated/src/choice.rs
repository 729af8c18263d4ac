//! The decision whether a cluster's nodes are isolated. Its first start makes it for good.

use std::path::Path;

use anyhow::bail;
use local::exit::Usage;
use local::identity::has_run;
use local::isolated::Isolated;
use local::nodes::Roster;
use settings::cluster::Settings;
use settings::cluster::isolation::IsolationOptions;
use settings::{Record, key};

const DEFAULT_PREFIX: &str = "coracle";

/// The settings as the directory has them: with `--isolated`, or without any flag of isolation.
pub fn choose(record: &Record, data_dir: &Path) -> anyhow::Result<Record> {
    let mut record = record.clone();
    let options: Settings = record.settings()?;
    let mut roster = Roster::read(data_dir)?;
    let has_run = has_run(data_dir);
    let is_isolated = match has_run {
        true if options.isolation.isolated && roster.isolated.is_none() => bail!(Usage(format!(
            "the cluster of {} has run without --isolated, and its pods and volumes are bound to this \
             machine: leave out the flag, or create another cluster with --cluster NAME",
            data_dir.display()
        ))),
        true => roster.isolated.is_some(),
        false => options.is_isolated(),
    };
    if options.isolation.isolated_if_new && !is_isolated && options.network.cni().is_some() {
        bail!(Usage(
            "disableDefaultCNI and --cni-conf-dir are meant for isolated nodes here, which this cluster cannot \
             have: a plug-in would change this machine's network"
                .to_owned()
        ));
    }
    if options.isolation.isolated_if_new && !is_isolated && !has_run && !options.is_simulated() {
        tracing::warn!("the nodes are not isolated: with these settings they cannot be");
    }
    // What a first start has left that failed.
    if !has_run && roster.isolated.take().is_some() {
        roster.network = None;
        roster.write(data_dir)?;
    }
    match is_isolated {
        true => record.values.switch_on(key!("isolated")),
        false => record.values.retain(|name| !name.belongs_to::<IsolationOptions>()),
    }
    Ok(record)
}

/// The roster for this start. A new value of `--nodes` adds the nodes that are missing, and removes none.
pub fn settle(mut roster: Roster, options: &Settings) -> Result<Roster, Usage> {
    let (flags, given) = (&options.isolation, &options.record.values);
    let all = roster.isolated.get_or_insert_with(|| Isolated {
        prefix: flags.node_prefix.clone().unwrap_or_else(|| DEFAULT_PREFIX.to_owned()),
        control_planes: flags.control_planes,
        nodes: Default::default(),
    });
    if given.has(key!("control-planes")) && flags.control_planes != all.control_planes {
        return Err(Usage(format!(
            "this cluster was created with --control-planes {}, which cannot change",
            all.control_planes
        )));
    }
    if flags.node_prefix.as_ref().is_some_and(|prefix| *prefix != all.prefix) {
        return Err(Usage(format!(
            "this cluster was created with --node-prefix {}, and its pods and volumes are bound to those names",
            all.prefix
        )));
    }
    let is_new = all.nodes.is_empty();
    if is_new || options.nodes > 1 && options.nodes != roster.declared {
        roster.declared = options.nodes;
        for number in 1..=options.nodes {
            all.nodes.entry(number).or_default();
        }
    }
    // Without a quorum, nothing could start the others.
    for (_, node) in all.nodes.range_mut(..=all.control_planes) {
        node.stopped = false;
    }
    // Later, a port may outlast its node, which must not keep the cluster from starting.
    if is_new {
        options.per_node.publish.iter().try_for_each(|port| port.check_node(&roster))?;
    }
    Ok(roster)
}

#[cfg(test)]
pub(super) mod tests {
    use settings::Role;

    use super::*;

    pub fn options(line: &str) -> Settings {
        let words = Vec::from_iter(line.split(' ').map(str::to_owned));
        let values = settings::Values::read(&Role::Up.command(), &words, Path::new("/work"));
        Settings::of(&Record { role: Role::Up, values: values.expect(line) }).expect(line)
    }

    fn numbers(roster: &Roster) -> Vec<u32> {
        roster.isolated.iter().flat_map(|all| all.nodes.keys().copied()).collect()
    }

    #[test]
    fn only_the_first_start_refuses_a_port_beyond_the_declared_nodes() {
        let published = options("--isolated --publish 80:80@2");
        settle(Roster::default(), &published).expect_err("no such node");
        let roster = settle(Roster::default(), &options("--isolated")).expect("new");
        settle(roster, &published).expect("it may have been added");
    }

    #[test]
    fn only_a_new_value_of_the_flag_adds_nodes_and_the_shape_stays() {
        let first = options("--isolated --nodes 4 --control-planes 2");
        let mut roster = settle(Roster::default(), &first).expect("new");
        roster.isolated.as_mut().expect("isolated").nodes.remove(&3);
        for (line, expected) in [
            ("--isolated", &[1, 2, 4][..]),
            ("--isolated --nodes 4", &[1, 2, 4]),
            ("--isolated --nodes 3", &[1, 2, 3, 4]),
        ] {
            assert_eq!(numbers(&settle(roster.clone(), &options(line)).expect(line)), expected);
        }
        for flag in ["--control-planes=1", "--node-prefix=other"] {
            let refusal = settle(roster.clone(), &options(&format!("--isolated {flag}")));
            assert!(refusal.expect_err(flag).0.contains("was created with"), "{flag}");
        }
    }

    #[test]
    fn a_directory_that_has_run_keeps_its_kind_of_nodes() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path();
        let chosen = |line: &str| {
            let record = choose(&options(line).record, path).map_err(|error| error.to_string())?;
            Ok::<_, String>(record.values.words().join(" "))
        };
        std::fs::write(local::data_dir::Entry::Identity.at(path), "uid").expect("written");
        assert_eq!(chosen("--isolated-if-new --node-prefix a --ingress"), Ok("--ingress".into()));
        assert!(chosen("--isolated --memory").is_err());
        assert!(chosen("--isolated-if-new --cni-conf-dir").is_err());
        assert!(chosen("--isolated").expect_err("refused").contains("without --isolated"));
        let roster = settle(Roster::default(), &options("--isolated")).expect("new");
        roster.write(path).expect("written");
        assert_eq!(chosen("--ingress"), Ok("--ingress --isolated".into()));
    }
}
