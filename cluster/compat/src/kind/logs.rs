//! `kind export logs`: the files of `coracle bundle`, and the logs of the containers by node.

use std::path::Path;

use anyhow::Context;
use local::choice::LocalCluster;
use local::files;
use local::kubernetes::{Api, elements, text};
use serde_json::Value;

use super::command::Call;

/// Of each log only the end is taken.
const MAX_LINES: usize = 100_000;
const MAX_BYTES: usize = 32 << 20;

pub(super) fn export(call: &Call, name: &str, directory: Option<&Path>) -> anyhow::Result<()> {
    let cluster = call.require(name)?;
    let directory = match directory {
        Some(directory) => directory.to_owned(),
        None => tempfile::tempdir().context("cannot create a temporary directory")?.keep(),
    };
    operate::inspect::bundle::write_directory(&cluster.local, &directory)?;
    // A job exports logs when something is broken, so it gets what there is.
    if let Err(error) = write_containers(&cluster.local, &directory) {
        eprintln!("warning: logs of containers are missing: {}", local::output::error_text(&error));
    }
    call.say(&format!("Exporting logs for cluster {name:?} to:"));
    println!("{}", directory.display());
    Ok(())
}

fn write_containers(cluster: &LocalCluster, directory: &Path) -> anyhow::Result<()> {
    cluster.require_running()?;
    let api = Api::of_server(&cluster.data_dir)?;
    let nodes = local::nodes::list(cluster)?;
    let mut outcome = Ok(());
    for node in nodes.iter().filter(|node| node.running) {
        let pods = api.get(&format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{}", node.name))?;
        let folder = directory.join(&node.name).join("containers");
        files::private_directory(&folder)?;
        for (file, path) in elements(&pods["items"]).iter().flat_map(logs_of) {
            let log = api.get_text(&path).with_context(|| file.clone());
            let write =
                |log: String| files::write(&folder.join(&file), files::PRIVATE, log.as_bytes());
            outcome = outcome.and(log.and_then(write));
        }
    }
    outcome
}

/// The file's name and the API's path for each run that has a log. The mirror pods of components are in the bundle.
fn logs_of(pod: &Value) -> Vec<(String, String)> {
    let (name, namespace) = (text(pod, "/metadata/name"), text(pod, "/metadata/namespace"));
    if pod["metadata"]["annotations"][client::built_in::MIRROR].is_string()
        && namespace == "kube-system"
    {
        return Vec::new();
    }
    let lists = ["initContainerStatuses", "containerStatuses"];
    let mut logs = Vec::new();
    for status in lists.iter().flat_map(|list| elements(&pod["status"][*list])) {
        let container = text(status, "/name");
        let path = format!(
            "/api/v1/namespaces/{namespace}/pods/{name}/log?container={container}&timestamps=true\
             &tailLines={MAX_LINES}&limitBytes={MAX_BYTES}"
        );
        // Whoever writes a status could put a path into a name.
        let file = format!("{name}_{namespace}_{container}").replace('/', "_");
        let has_ended = status["lastState"]["terminated"].is_object();
        match status["state"]["waiting"].is_object() {
            true if !has_ended => continue,
            false if has_ended => {
                logs.push((format!("{file}-previous.log"), format!("{path}&previous=true")));
            }
            true | false => {}
        }
        logs.push((format!("{file}.log"), path));
    }
    logs
}
