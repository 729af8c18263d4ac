//! The restore of one namespace or object into a running cluster.
//!
//! The server plans and writes the objects. The data of volumes is placed before them, so no pod starts without it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use history::{Connection, Consent, Data, Expectation};
use local::kubernetes::{Api, text};
use local::progress::Progress;
use local::{data_dir, files};
use serde_json::{Value, json};

use super::copy::NamespaceCopy;
use super::lost_volumes::LostVolumes;
use super::part_volumes::{VolumePlan, VolumePlanner};
use super::present::{self, POLICY};
use super::registry::{self, LostImages};
use super::selection::{NAMESPACE, Selection, is};
use super::{lost_nodes, parking};
use crate::backup::contents::{BEHIND_KMS, REGISTRY};
use crate::backup::{Contents, Source, Unpacked};
use crate::volumes::Streams;

/// Folders of the store that hold no objects, or none that are restored.
const OTHER_FOLDERS: [&str; 4] = ["allocations/", "events/", "masterleases/", "ranges/"];

#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(group = clap::ArgGroup::new("part").multiple(true).conflicts_with_all(["volumes", "allow_incomplete"]))]
#[command(group = clap::ArgGroup::new("running").multiple(true).args(["namespace", "object", "volumes"]))]
pub struct Part {
    /// Restore this namespace into the running cluster, with its volumes; with --object, that object's namespace
    #[arg(short, long, value_name = "NAME", group = "part")]
    namespace: Option<String>,
    /// Restore this object into the running cluster, with its claims and their volumes
    #[arg(long, value_name = "KIND/NAME", group = "part", value_parser = kind_and_name)]
    object: Option<(String, String)>,
    /// Restore into this namespace instead, as a copy with its own UIDs, volumes and addresses
    #[arg(long, value_name = "NAME", requires = "part", value_parser = namespace_name)]
    to_namespace: Option<String>,
    /// Put the local volumes of --namespace or --object on this node
    #[arg(long, value_name = "NAME", requires = "part")]
    to_node: Option<String>,
    /// Leave the claims that exist as they are, with their files, also with --force
    #[arg(long, requires = "part", conflicts_with = "to_node")]
    keep_files: bool,
    /// Only show the plan for --namespace or --object
    #[arg(long, requires = "part")]
    dry_run: bool,
    /// Do not ask before that plan is carried out
    #[arg(short, long, requires = "part")]
    yes: bool,
    /// Do not wait until the restored workloads are ready
    #[arg(long, requires = "running")]
    no_wait: bool,
    /// Time to wait for a deletion that is under way, for a server, and for those workloads
    #[arg(long, requires = "running", value_name = "DURATION", default_value = "2m", value_parser = settings::flags::duration)]
    timeout: Duration,
}

fn kind_and_name(text: &str) -> Result<(String, String), &'static str> {
    let parts = text
        .split_once('/')
        .filter(|(kind, name)| !kind.is_empty() && !name.is_empty() && !name.contains('/'));
    parts
        .map(|(kind, name)| (kind.to_owned(), name.to_owned()))
        .ok_or("write KIND/NAME, as in secret/database")
}

fn namespace_name(text: &str) -> Result<String, &'static str> {
    if !objects::validation::names::dns1123_label(text).is_empty() {
        return Err("write at most 63 lower-case letters, digits and inner hyphens");
    }
    Ok(text.to_owned())
}

impl Part {
    pub fn is_given(&self) -> bool {
        self.namespace.is_some() || self.object.is_some()
    }

    pub fn consent(&self, force: bool) -> Consent {
        Consent {
            dry_run: self.dry_run,
            force,
            yes: self.yes,
            no_wait: self.no_wait,
            timeout: self.timeout,
        }
    }

    pub fn restore(&self, source: &Source, path: &Path, consent: Consent) -> anyhow::Result<()> {
        // The scratch directory has the cluster's keys, and must not wait for an answer that may be Ctrl-C.
        let (mut selection, saved, revision, images) = {
            let scratch = files::scratch()?;
            let unpacked =
                Progress::during("reading the backup", || source.unpack(scratch.path()))?;
            let selection = self.select(&unpacked, scratch.path())?;
            registry::note_omission(&unpacked.manifest, &unpacked.record);
            let images = LostImages::find(scratch.path(), path, &selection.objects);
            (selection, unpacked.volumes, unpacked.manifest.revision, images)
        };
        let api = Api::of_server(path)?;
        if let Some(to) = &self.to_namespace {
            self.copy(&api, &mut selection, to)?;
        }
        let Selection { mut objects, containers, operated } = selection;
        for (place, container) in containers {
            if !present::get(&api, &place)?.is_some_and(|it| present::is_live(&it)) {
                objects.push(container);
            }
        }
        let planner = VolumePlanner {
            api: &api,
            streams: Streams::of_server(path)?,
            saved,
            revision,
            to_node: self.to_node.as_deref(),
            is_copy: self.to_namespace.is_some(),
            force: consent.force,
            keep_files: self.keep_files,
        };
        let VolumePlan { with_data, deliveries, claims, new_volumes } =
            planner.plan(&mut objects)?;
        if !images.is_empty() {
            println!("the built-in registry gets the missing images from the backup");
        }
        let is_missing = !images.is_empty() || !deliveries.is_empty();
        let mut retained = Vec::new();
        let mut has_uploaded = false;
        let mut place = || {
            images.restore(source, path)?;
            // The nodes are asked again: a pod may have written since.
            let upload = || LostVolumes::find(path, deliveries.clone())?.restore(source);
            parking::with_new_volumes(&api, &new_volumes, &upload)?;
            has_uploaded = !new_volumes.is_empty();
            retained = parking::park_displaced(&api, &claims)?;
            Ok(())
        };
        let connection = Connection::open(&path.join(data_dir::KUBECONFIG))?;
        let data = Data { is_missing, place: &mut place };
        let find_hindrances =
            |namespace: &str, pod: &str| lost_nodes::hindrances(&api, namespace, pod);
        let expectation = Expectation { workloads: &operated, find_hindrances: &find_hindrances };
        let outcome =
            history::restore(&connection, (objects, with_data), consent, data, expectation);
        for name in retained {
            let patch = json!({"spec": {POLICY: "Delete"}});
            eprintln!(
                "note: the former files stay until you run: kubectl patch pv {name} -p '{patch}'"
            );
        }
        if has_uploaded { outcome.and(parking::mark_used(&api)) } else { outcome }
    }

    /// Turns the selection into its copy in the namespace `to`.
    fn copy(&self, api: &Api, selection: &mut Selection, to: &str) -> anyhow::Result<()> {
        let whole = selection.objects.iter().find(|object| is(object, NAMESPACE));
        let from = whole.map(|it| text(it, "/metadata/name")).or(self.namespace.as_deref());
        let from = from.unwrap_or("default").to_owned();
        ensure!(
            from != to,
            "--to-namespace {to} is the original; leave it out to restore in place"
        );
        for note in (NamespaceCopy { from: &from, to }).apply(selection)? {
            eprintln!("note: {note}");
        }
        for mut object in std::mem::take(&mut selection.objects) {
            // A new account would end the tokens of the pods that run there.
            if is(&object, "ServiceAccount")
                && object["metadata"]["name"] == "default"
                && present::namesake(api, "serviceaccounts", &object)?.is_some()
            {
                continue;
            }
            // The addresses that an earlier attempt has got are no change since the backup.
            if is(&object, "Service")
                && let Some(earlier) = present::namesake(api, "services", &object)?
                && earlier["metadata"]["uid"] == object["metadata"]["uid"]
            {
                for field in ["clusterIP", "clusterIPs"] {
                    objects::fields::restore(&mut object["spec"], &earlier["spec"], field);
                }
            }
            selection.objects.push(object);
        }
        Ok(())
    }

    fn select(&self, unpacked: &Unpacked, scratch: &Path) -> anyhow::Result<Selection> {
        let contents = Contents::open(unpacked, scratch)?;
        let lookup = |is_wanted: &dyn Fn(&str) -> bool| {
            let (prefix, mut found) = (format!("{REGISTRY}/"), Vec::<Value>::new());
            contents.scan(&prefix, &mut |key, stored| {
                let below = &key[prefix.len()..];
                if OTHER_FOLDERS.iter().any(|folder| below.starts_with(folder)) || !is_wanted(below)
                {
                    return Ok(());
                }
                match stored.starts_with(BEHIND_KMS) {
                    true => eprintln!("warning: {below} is left out, because its key is in a KMS"),
                    false => {
                        found.push(contents.decode(key, stored).context("cannot use the backup")?)
                    }
                }
                Ok(())
            })?;
            Ok(found)
        };
        let namespace = self.namespace.as_deref().unwrap_or("default");
        match &self.object {
            Some((kind, name)) => Selection::of_object(&lookup, kind, name, namespace),
            None => Selection::of_namespace(&lookup, namespace),
        }
    }
}
