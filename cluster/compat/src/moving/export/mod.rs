//! `coracle export`: a snapshot for etcd, keys, and a configuration for `kubeadm init`.

mod configuration;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use apiserver::access::Encryption;
use certs::x509::{Certificate, PrivateKey};
use local::choice::{ClusterChoice, Intent};
use local::data_dir::volumes::{Location, Volume, locate};
use local::data_dir::{self, Entry};
use local::progress::Progress;
use local::{files, quote};
use objects::fields::{at_mut, text};
use serde_json::{Value, json};
use settings::{Record, key};
use store::snapshot::{Contents, SnapshotFormat};

use self::configuration::{CLIENT_AUTHORITIES, Configuration};
use super::objects::{Objects, remove_finalizers};
use super::{ENCRYPTION, MANIFESTS, add_ons, copy_static_pods};

const STATIC_PODS: &str = "static-pods";
const SNAPSHOT: &str = "etcd.db";
const CONFIGURATION: &str = "kubeadm.yaml";

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The directory to create
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    #[command(flatten)]
    choice: ClusterChoice,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (path, target) = (
        arguments.choice.decide(Intent::Save)?.announce().data_dir,
        std::path::absolute(&arguments.directory)?,
    );
    data_dir::require(&path)?;
    ensure!(
        !data_dir::is_agent(&path),
        "{} is an agent's; export the cluster on a server",
        path.display()
    );
    ensure!(
        files::names(&target)?.is_empty(),
        "{} is not empty; name a new directory",
        target.display()
    );
    let record = Record::of_directory(&path)?
        .context("the cluster's settings are not known; start it once")?;
    let parent = files::parent(&target);
    let staged = tempfile::Builder::new()
        .prefix(".export-")
        .tempdir_in(parent)
        .with_context(files::cannot("write into", parent))?;
    std::fs::set_permissions(staged.path(), std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
    let has_further_clients = write_keys(&path, &record, &staged.path().join("pki"))?;
    let mut objects = read(&path, staged.path())?;
    let back = add_ons::put_back(&mut objects)?;
    let configuration = Configuration::of(&record, &path, &objects, has_further_clients)?;
    release(&mut objects, &path, &configuration.node)?;
    let (count, volumes) = (objects.count(""), objects.count("persistentvolumes/"));
    let snapshot = staged.path().join(SNAPSHOT);
    Progress::during("writing the snapshot", || {
        objects.contents.write(&snapshot, SnapshotFormat::Etcd)
    })?;
    files::write(
        &staged.path().join(CONFIGURATION),
        files::PRIVATE,
        configuration.text.as_bytes(),
    )?;
    // They have to join kubeadm's own, whose directory its `reset` empties.
    if let Some(own) = record.values.get(key!("pod-manifest-path")).map(Path::new) {
        copy_static_pods(&super::static_pods(own)?, &staged.path().join(STATIC_PODS))?;
    }
    files::rename(staged.path(), &target)?;
    println!("exported {count} objects to {}", target.display());
    back.iter().for_each(|workload| println!("put back {workload}"));
    println!(
        "{}",
        steps(
            &configuration,
            &target,
            &path,
            back.iter().any(|path| path.contains("flannel"))
                || record.values.has(key!("cni-conf-dir"))
        )
    );
    if !configuration.left.is_empty() {
        eprintln!(
            "note: kubeadm has nothing for these settings: {}",
            configuration.left.join(", ")
        );
    }
    if volumes > 0 {
        eprintln!(
            "note: {volumes} volumes stay where they are, and `coracle rm` would delete those in a data directory"
        );
    }
    if data_dir::holder(&path).is_some() {
        eprintln!("note: the cluster runs, and its later changes are not in the export");
    }
    Ok(())
}

fn read(data_dir: &Path, staged: &Path) -> anyhow::Result<Objects> {
    let (snapshot, keys) = (staged.join(SNAPSHOT), staged.join("pki").join(ENCRYPTION));
    Progress::during("reading the store", || {
        operate::save_snapshot(data_dir, &snapshot, SnapshotFormat::Coracle)
    })?;
    let encryption = keys.exists().then(|| Encryption::read(&keys)).transpose()?;
    Objects::new(Contents::read(&snapshot, staged)?, encryption).context("cannot export the store")
}

/// kubeadm signs with the first certificate of a file, and its controllers refuse a second. Returns true if the API
/// trusts further authorities, which get a file of their own.
fn write_keys(data_dir: &Path, record: &Record, target: &Path) -> anyhow::Result<bool> {
    let (pki, mut has_further) = (Entry::Pki.at(data_dir), false);
    let read = |name: &str| base::textfile::read(&pki.join(name));
    for name in ["ca", "front-proxy-ca", "etcd/ca"] {
        let (certificates, key) = (
            read(&format!("{name}.crt"))?,
            read(&format!("{name}.key")).context("kubeadm needs the authority's key")?,
        );
        let (all, parsed) =
            (Certificate::all_from_pem(&certificates)?, PrivateKey::from_pem(&key)?);
        let signer = all
            .iter()
            .find(|one| parsed.fits(one))
            .with_context(|| format!("{name}.crt does not fit its key"))?;
        certs::write_public(&target.join(format!("{name}.crt")), signer.to_pem().as_bytes())?;
        certs::write_private(&target.join(format!("{name}.key")), key.as_bytes())?;
        if name == "ca" && all.len() > 1 {
            certs::write_public(&target.join(CLIENT_AUTHORITIES), certificates.as_bytes())?;
            has_further = true;
        }
    }
    for name in ["sa.key", "sa.pub"] {
        certs::write_private(&target.join(name), read(name)?.as_bytes())?;
    }
    let encryption = record.encryption_config().map_or(pki.join(ENCRYPTION), Path::to_owned);
    if encryption.exists() || record.encryption_config().is_some() {
        files::copy(&encryption, &target.join(ENCRYPTION), files::PRIVATE)?;
    }
    Ok(has_further)
}

/// Removes what only Coracle's controllers would, and gives this host's volumes their real paths.
fn release(objects: &mut Objects, data_dir: &Path, node: &str) -> anyhow::Result<()> {
    const HOST: &str =
        "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions/0/values/0";
    let is_ours = |name: &str| name.starts_with("coracle.io/");
    objects.edit(&format!("{}/", run_helm::GROUP), |chart| remove_finalizers(chart, is_ours))?;
    objects.edit("services/specs/", |service| {
        if objects::fields::items(service, "status.conditions")
            .iter()
            .any(|one| is_ours(text(one, "type")))
        {
            service["status"] = json!({"loadBalancer": {}});
        }
    })?;
    for (key, mut volume) in objects.list("persistentvolumes/")? {
        remove_finalizers(&mut volume, is_ours);
        if volume.pointer(HOST).is_some_and(|host| host == node) {
            write_real_path(&mut volume, data_dir)?;
        }
        objects.put(&key, &volume)?;
    }
    Ok(())
}

/// Upstream's kubelet mounts the path that a volume names, also if that is another directory's.
fn write_real_path(volume: &mut Value, data_dir: &Path) -> anyhow::Result<()> {
    let real = match locate(&Entry::Volumes.at(data_dir), &Volume::from_object(volume))? {
        Location::Own(entry) => entry.canonicalize()?,
        Location::OnDisk { deed, .. } => deed.data().canonicalize()?,
        Location::Borrowed { data, .. } => data,
        Location::Missing(missing) => {
            eprintln!("warning: PersistentVolume {} {missing}", text(volume, "metadata.name"));
            missing.entry
        }
        Location::Unmanaged => return Ok(()),
    };
    for source in ["spec.hostPath.path", "spec.local.path"] {
        if let Some(Value::String(named)) = at_mut(volume, source) {
            *named = real.display().to_string();
        }
    }
    Ok(())
}

fn steps(
    Configuration { node, address, .. }: &Configuration,
    target: &Path,
    data_dir: &Path,
    has_network: bool,
) -> String {
    // Stock `kubeadm reset` would follow the links into the data directory.
    let links = match data_dir == Path::new(data_dir::OF_ROOT) {
        true => " && coracle reset phase remove-host-files",
        false => "",
    };
    let [pki, snapshot, file, data_dir] = [
        target.join("pki"),
        target.join(SNAPSHOT),
        target.join(CONFIGURATION),
        data_dir.to_owned(),
    ]
    .map(|path| quote(&path.to_string_lossy()).to_string());
    let pods = match target.join(STATIC_PODS) {
        own if own.exists() => format!(
            "\n  mkdir -p {MANIFESTS} && cp -a {}/. {MANIFESTS}/",
            quote(&own.to_string_lossy())
        ),
        _ => String::new(),
    };
    let peer = format!("https://{}", std::net::SocketAddr::new(*address, 2380));
    let network = if has_network {
        ""
    } else {
        "\nThe cluster then needs a pod network, such as flannel with the podSubnet of that file."
    };
    format!(
        "
On every host, end Coracle and its pods, and only then run `kubeadm reset` if the host has had kubeadm before:
  coracle uninstall && coracle down --data-dir {data_dir} && coracle clean --data-dir {data_dir}{links}
Then, on this host:
  mkdir -p /etc/kubernetes && cp -a {pki} /etc/kubernetes/{pods}
  etcdutl snapshot restore {snapshot} --data-dir /var/lib/etcd --name {node} --initial-cluster {node}={peer} --initial-advertise-peer-urls {peer}
  kubeadm init --config {file} --ignore-preflight-errors DirAvailable--var-lib-etcd
The other hosts follow with the `kubeadm join` that it prints, under their former names.{network}"
    )
}
