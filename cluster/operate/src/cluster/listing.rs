//! `coracle ls`.

use std::path::PathBuf;

use kubelet_lite::RuntimeKind;
use local::choice::{LocalCluster, Places};
use local::kubernetes::{Api, elements, text};
use local::output::{self, OutputFlag};
use local::{data_dir, sudo};
use serde::Serialize;

use super::named::Cluster;

#[derive(Debug, clap::Args)]
pub struct Listing {
    #[command(flatten)]
    format: OutputFlag,
}

/// A line of the list. The fields that `cluster list -o json` has too have the same names.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: Option<String>,
    status: &'static str,
    nodes: Option<usize>,
    runtime: Option<String>,
    apiserver: Option<String>,
    /// True if kubectl's current context leads to it.
    current: bool,
    data_dir: PathBuf,
}

impl Listing {
    pub fn run(&self) -> anyhow::Result<()> {
        let places = Places::of_user()?;
        let (mut clusters, current) = (places.list()?, places.of_current_context()?);
        if let Some(current) = current.as_ref().filter(|current| !clusters.contains(current)) {
            clusters.push(current.clone());
        }
        let rows: Vec<Row> =
            clusters.into_iter().map(|local| describe(local, current.as_ref())).collect();
        if let Some(advice) = sudo::advice() {
            eprintln!("note: {advice}");
        } else if rows.is_empty() {
            eprintln!("note: there is no cluster; `coracle up -d` starts one");
        }
        if self.format.is_json() {
            return output::json(&rows);
        }
        let header = ["NAME", "STATUS", "NODES", "RUNTIME", "API", "KUBECTL"];
        output::table(&header, rows.into_iter().map(cells).collect());
        Ok(())
    }
}

fn cells(row: Row) -> Vec<String> {
    let cells = [
        row.name.or_else(|| Some(row.data_dir.display().to_string())),
        Some(row.status.to_owned()),
        row.nodes.map(|nodes| nodes.to_string()),
        row.runtime,
        row.apiserver,
        row.current.then(|| "current".to_owned()),
    ];
    cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())).to_vec()
}

fn describe(local: LocalCluster, current: Option<&LocalCluster>) -> Row {
    let apiserver = data_dir::running(&local.data_dir).map(|running| running.apiserver);
    let cluster = Cluster::new(local);
    let (status, facts) = match (&apiserver, cluster.local.is_running()) {
        (Some(_), _) => ("running", observe(&cluster)),
        (None, true) => ("starting", expect(&cluster)),
        (None, false) => ("stopped", expect(&cluster)),
    };
    let facts = facts.inspect_err(|error| {
        eprintln!("warning: cluster {}: {}", cluster.title(), local::output::error_text(&error))
    });
    let (nodes, runtime) = facts.ok().flatten().unzip();
    let current = current == Some(&cluster.local);
    let LocalCluster { name, data_dir, .. } = cluster.local;
    Row { name, status, nodes, runtime, apiserver, current, data_dir }
}

/// Number of nodes and their runtime, as the API has them.
fn observe(cluster: &Cluster) -> anyhow::Result<Option<(usize, String)>> {
    let list = Api::of_server(&cluster.local.data_dir)?.get("/api/v1/nodes")?;
    let nodes = elements(&list["items"]);
    let versions = nodes.iter().map(|node| text(node, "/status/nodeInfo/containerRuntimeVersion"));
    let runtime = match versions.filter_map(|version| version.split_once(':')).next() {
        None => "none",
        Some(("coracle", _)) => "containers",
        Some(("hollow", _)) => "hollow",
        Some(_) => "cri",
    };
    Ok(Some((nodes.len(), runtime.to_owned())))
}

/// Number of nodes and their runtime, as its next start or else its last one has them.
fn expect(cluster: &Cluster) -> anyhow::Result<Option<(usize, String)>> {
    let record = match cluster.settings_file().exists() {
        true => Some(cluster.record(&cluster.settings()?)?),
        false => settings::Record::of_directory(&cluster.local.data_dir)?,
    };
    let Some(record) = record else { return Ok(None) };
    let runtime = record.runtime();
    let roster = local::nodes::Roster::read(&cluster.local.data_dir)?;
    let nodes = match runtime {
        RuntimeKind::None => 0,
        RuntimeKind::Auto | RuntimeKind::Containers if roster != Default::default() => {
            roster.count()
        }
        _ => record.nodes(),
    };
    Ok(Some((nodes, runtime.to_string())))
}
