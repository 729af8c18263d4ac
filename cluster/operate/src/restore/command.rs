//! The command line of `coracle restore`.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::choice::{ClusterChoice, Intent, Places};
use local::data_dir::{self, Entry};
use local::progress::Progress;
use local::service::unit::Service;
use local::{files, node_name, process};
use run_process::host::rootless;
use settings::kinds::Kind;
use settings::{Record, Recorded, key};

use super::part::Part;
use super::relocate::Relocation;
use super::replacement::Replacement;
use super::staging::Staging;
use super::volume_placement::{Placement, end_inheritance};
use super::{lost_volumes, ports, registry, target, undo};
use crate::backup::manifest::Manifest;
use crate::backup::{Fault, Source, Unpacked, inputs};
use crate::cluster::Cluster;

/// Place of the snapshot of an external etcd.
const ETCD_SNAPSHOT: &str = Entry::EtcdSnapshot.name();

#[derive(Debug, clap::Args)]
#[command(mut_arg("backup", |backup| backup.required_unless_present("undo")))]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Replace the stopped cluster in that directory; its data is moved to replaced-TIME there. With
    /// --namespace or --object, override what has changed since the backup, files included, and go on without the data that is lost
    #[arg(long)]
    force: bool,
    /// Restore a backup that lacks files or keys
    #[arg(long)]
    allow_incomplete: bool,
    /// Give the nodes of the running cluster the volumes that they have lost; volumes with files stay
    #[arg(long, conflicts_with = "force")]
    volumes: bool,
    /// Put back the data that the last restore has replaced, or that in this replaced-TIME
    #[arg(long, value_name = "DIR", conflicts_with_all = ["backup", "repository", "identity", "volumes", "part"])]
    undo: Option<Option<PathBuf>>,
    #[command(flatten)]
    part: Part,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { source, part, .. } = arguments;
    if let Some(wanted) = &arguments.undo {
        let path = arguments.choice.existing(Intent::Destroy)?.data_dir;
        return undo::run(&path, wanted.as_deref(), arguments.allow_incomplete);
    }
    if !arguments.volumes && !part.is_given() {
        return restore_whole(arguments);
    }
    let cluster = arguments.choice.existing(Intent::Save)?;
    let path = &cluster.data_dir;
    ensure!(!data_dir::is_agent(path), "this is an agent; run the command on one of the servers");
    let running = crate::backup::snapshot::wait_for_start(path)?;
    cluster.require_running()?;
    ensure!(running.is_some(), "{cluster} is not ready; try again in a moment");
    // The backup is read twice.
    source.file()?;
    match part.is_given() {
        true => part.restore(source, path, part.consent(arguments.force)),
        false => lost_volumes::restore_all(source, path, part.consent(arguments.force)),
    }
}

fn restore_whole(arguments: &Arguments) -> anyhow::Result<()> {
    let local = match (&arguments.choice.cluster, arguments.force) {
        // The name may be that of a cluster which is gone.
        (Some(name), _) => Places::of_user()?.named(name),
        (None, true) => arguments.choice.decide(Intent::Destroy)?.announce(),
        (None, false) => arguments.choice.named_or_default()?.announce(),
    };
    let (source, cluster) = (&arguments.source, Cluster::new(local));
    let path = &cluster.local.data_dir;
    ensure!(
        data_dir::exists(path)
            || !Places::of_user().is_ok_and(|places| path.parent() == Some(&places.clusters_dir)),
        "{} is the place of a named cluster; restore that with --cluster NAME",
        path.display()
    );
    ensure!(
        !target::is_occupied(path)? || arguments.force,
        "{} has a cluster; replace it with --force",
        path.display()
    );
    source.select_for(path)?;
    let had_store = Entry::Store.at(path).exists();
    let record = match source.file()?.filter(|file| store::snapshot::format_of(file).is_ok()) {
        Some(file) => restore_snapshot(arguments, &file, &cluster)?,
        None => {
            let manifest = source.read(Manifest::read)?;
            let volumes = Entry::Volumes.at(path);
            let is_allowed =
                arguments.force || !manifest.volumes || target::volume_names(&volumes)?.is_empty();
            ensure!(
                is_allowed,
                "{} is not empty; replace its volumes with --force",
                volumes.display()
            );
            restore_backup(arguments, &manifest, &cluster)?
        }
    };
    cluster.enlist()?;
    if had_store {
        let place = local::command_line::quote(&path.display().to_string());
        eprintln!("note: `coracle restore --undo --data-dir {place}` brings the former data back");
    }
    if let Some(service) = Service::of_directory(path) {
        eprintln!(
            "note: the service {} keeps its own flags; `{}` with those below replaces them",
            service.unit.name,
            service.command("install")
        );
    }
    crate::secret_settings::note_unrecorded(path);
    ports::advise(path, &record);
    println!("start it with: coracle {}", record.command_line(path));
    Ok(())
}

/// The settings of the cluster that is replaced, unless they are damaged too.
fn present_settings(cluster: &Cluster) -> Option<Record> {
    cluster.last_record().ok().flatten().map(Record::for_restore)
}

fn restore_snapshot(
    arguments: &Arguments,
    file: &Path,
    cluster: &Cluster,
) -> anyhow::Result<Record> {
    let (path, record) = (&cluster.local.data_dir, present_settings(cluster).unwrap_or_default());
    ensure!(
        record.external_etcd()?.is_none(),
        "the cluster uses an external etcd; restore that with etcdutl"
    );
    let replacement = if Entry::Store.at(path).exists() && !arguments.allow_incomplete {
        Progress::during("checking the snapshot", || Replacement::open(file, &record, path))
            .context("the snapshot is not restored without --allow-incomplete")?
    } else {
        Replacement::unchecked(file)
    };
    Progress::during("restoring the store", || replacement.install(path))?;
    end_inheritance(path)?;
    println!("restored the store of {} from {}", path.display(), file.display());
    eprintln!(
        "note: a bare snapshot has no keys and no settings. Kubeconfigs and tokens stay valid only with their cluster's \
         keys in {}. Add the flags that the cluster had, above all --encryption-provider-config and its ranges of addresses.",
        Entry::Pki.at(path).display()
    );
    Ok(record)
}

fn restore_backup(
    Arguments { source, allow_incomplete, .. }: &Arguments,
    manifest: &Manifest,
    cluster: &Cluster,
) -> anyhow::Result<Record> {
    let path = &cluster.local.data_dir;
    let begin = || {
        let mut staging = Staging::begin(path)?;
        manifest.volumes.then(|| staging.expect_volumes(manifest)).transpose().map(|_| staging)
    };
    // The inner error is that of a backup that is restored nevertheless.
    let check = |unpacked: &Unpacked| match Progress::during("checking the backup", || {
        unpacked.check()
    }) {
        // Earlier releases left out files, which their users may still have.
        Err(error) if *allow_incomplete || manifest.settings.is_none() && error.is::<Fault>() => {
            Ok(Err(error))
        }
        checked => checked.map(Ok).context("the backup is not restored without --allow-incomplete"),
    };
    // Pods use the directories that are replaced.
    let mut has_pods = (manifest.volumes || manifest.images) && data_dir::exists(path);
    if manifest.volumes && !nix::unistd::geteuid().is_root() {
        // A user's pods are ended from outside of the namespace in which their files are written. Only a process
        // without threads can enter it, so a child makes this check.
        if std::mem::take(&mut has_pods) {
            eprintln!("reading the backup ...");
            let mut staging = begin()?;
            let unpacked = source.read(|stream| staging.rehearse(stream))?;
            rootless::attempt(|| check(&unpacked).map(drop).map_err(|error| format!("{error:#}")))
                .map_err(anyhow::Error::msg)?;
            staging.stop_pods()?;
        }
        rootless::enter_for_files(&data_dir::runtime_path(path));
    }
    let mut staging = begin()?;
    let unpacked = source.read(|stream| {
        let progress = Progress::start("unpacking the backup");
        staging.unpack(&mut progress.count(stream))
    })?;
    let findings = check(&unpacked)?.inspect_err(|error| {
        eprintln!("warning: the backup is incomplete: {}", local::output::error_text(error));
    });
    let mut record = unpacked.settle(path)?;
    // The settings of 0.3.0 and earlier need not say so.
    if findings.is_ok_and(|findings| findings.is_simulated) && manifest.settings.is_some() {
        record = record.as_simulated().unwrap_or(record);
    }
    let mut record = prepare(&staging, &unpacked, cluster, record)?;
    if has_pods {
        staging.stop_pods()?;
    }
    let replaced = Recorded::read(path).ok().flatten();
    staging.commit()?;
    cluster.adopt(&record, manifest)?;
    println!("restored {manifest}");
    if manifest.volumes_of_other_nodes > 0 {
        eprintln!(
            "note: other nodes keep their volumes as they are; once the cluster runs, `coracle restore --volumes` \
             with this backup brings back those that they have lost"
        );
    }
    note_lost_settings(replaced, &record, manifest);
    inputs::note_omissions(&record);
    registry::note_omission(manifest, &record);
    // In the printed command, the original's port would count as the user's choice.
    if manifest.has_automatic_port
        && record.role == settings::Role::Up
        && !data_dir::lineage::originals(path).is_empty()
    {
        record.values.take(key!("secure-port"));
    }
    for (copy, place) in &manifest.inputs.of_host {
        let copy = path.join(copy);
        if copy.is_dir() {
            eprintln!(
                "note: the cluster applies what {} has at its start; the backup's manifests are in {}",
                place.display(),
                copy.display()
            );
        } else if std::fs::read(&copy).ok() != std::fs::read(place).ok() {
            eprintln!(
                "note: the cluster's host had {}; to have it here, copy it from {}",
                place.display(),
                copy.display()
            );
        }
    }
    Ok(record)
}

/// Names the settings that the backup's cluster or the replaced one had, and the restored one lacks.
fn note_lost_settings(replaced: Option<Recorded>, restored: &Record, manifest: &Manifest) {
    if !manifest.omitted_flags.is_empty() {
        eprintln!(
            "note: the restored settings lack {}: a backup holds neither secrets nor what serves only one start; \
             give those again that you still need",
            manifest.omitted_flags.join(", ")
        );
    }
    let Some(mut replaced) = replaced else { return };
    // Copies replace the inputs, and a start in the background chooses free ports again.
    let copies = restored.inputs();
    let former = replaced.record.values.clone();
    replaced.record.values.retain(|name| {
        let is_free_port = name.name().ends_with("-port") && former.get(name) == Some("0");
        !is_free_port && copies.iter().all(|copy| copy.key() != name)
    });
    if let Some(dropped) = replaced.dropped_by(restored) {
        eprintln!("note: the backup lacks these settings of the replaced cluster: {dropped}");
    }
}

/// Completes the new data directory. Returns its settings.
fn prepare(
    staging: &Staging,
    unpacked: &Unpacked,
    cluster: &Cluster,
    mut record: Record,
) -> anyhow::Result<Record> {
    let (Unpacked { manifest, snapshot, .. }, path) = (unpacked, &cluster.local.data_dir);
    if manifest.settings.is_none() && record.values.names().all(|name| name == key!("node-name")) {
        eprintln!(
            "note: the backup has no settings; check that the command below has the cluster's flags"
        );
        let mut values = present_settings(cluster)
            .filter(|own| own.role == record.role)
            .unwrap_or_default()
            .values;
        values.overlay(record.values);
        record.values = values;
    }
    ports::separate(unpacked, path, &mut record)?;
    let mut volumes = Placement::begin(staging, unpacked, path)?.perform(&mut record)?;
    if record.external_etcd()?.is_some() {
        files::rename(snapshot, &staging.entry(ETCD_SNAPSHOT))?;
        println!(
            "the store is an external etcd: restore it from {}/{ETCD_SNAPSHOT}",
            path.display()
        );
    } else {
        let create = || staging.create_store(snapshot, &process::own_binary());
        Progress::during("restoring the store", create)?;
        let roster = local::nodes::Roster::read(&unpacked.data)?;
        let first = roster.isolated.as_ref().map(|all| all.name(1));
        let kept = first.unwrap_or_else(|| node_name::node_name_of(path));
        let node = record.node_name().unwrap_or(&kept);
        files::write(&staging.entry(data_dir::NODE_NAME), files::PRIVATE, node.as_bytes())?;
        // Isolated nodes have them at the same path wherever the directory is.
        volumes.retain(|_| roster.isolated.is_none());
        let further_nodes = roster.names();
        let relocation =
            Relocation { from: manifest, node, data_dir: path, further_nodes, volumes };
        relocation.apply(&staging.entry(data_dir::STORE))?;
    }
    // The identity of a cluster with --memory is empty, which would pass for a first start that has failed.
    if data_dir::identity(&unpacked.data).is_none() {
        files::remove(&data_dir::Entry::Identity.at(&unpacked.data))?;
    }
    let mut recorded = record.clone();
    recorded.values.set(key!("data-dir"), Kind::Directory, path.display());
    recorded.write(&unpacked.data).map(|()| record)
}
