//! The kubelet's files and unit where kubeadm has them, because guides edit and restart them.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use local::data_dir::Entry;
use local::files::{self, cannot};
use local::systemd::{self, Manager};
use objects::fields::{items, text};
use run::clean::eraser;
use serde_json::{Value, json};
use settings::cluster_file::Flags;
use settings::key;
use settings::node::network::CNI_CONFIGS;

use super::config::{Configuration, forget_client_ca, yaml};
use super::host::Host;
use super::translate;
use crate::UNIT_DIRECTORIES;

const MARK: &str = "# Written by Coracle's `init` or `join`; `reset` removes it.\n";
const DIRECTORY: &str = "/var/lib/kubelet";
const CONFIG: &str = "/var/lib/kubelet/config.yaml";
pub const FLAGS: &str = "/var/lib/kubelet/kubeadm-flags.env";
/// The files with the kubelet's extra flags in Debian's and Red Hat's packages.
pub const EXTRA_FLAGS: [&str; 2] = ["/etc/default/kubelet", "/etc/sysconfig/kubelet"];

fn in_units(name: &str) -> PathBuf {
    Path::new(UNIT_DIRECTORIES[0]).join(name)
}

pub fn unit_files(role: &str) -> [PathBuf; 3] {
    [
        "kubelet.service",
        "kubelet.service.d/99-coracle.conf",
        &format!("coracle-{role}.service.d/kubelet.conf"),
    ]
    .map(in_units)
}

/// The command of a host that has these files. It names them, and has none of their settings.
pub fn command(config: &Configuration, further: &[String]) -> anyhow::Result<Vec<String>> {
    let mut node = config.node.clone();
    node["nodeRegistration"]["kubeletExtraArgs"] = json!([]);
    let kubelet =
        json!({"apiVersion": config.kubelet["apiVersion"], "kind": config.kubelet["kind"]});
    let rest = Configuration {
        node,
        kubelet,
        cluster: config.cluster.clone(),
        ..Configuration::new(config.role)
    };
    let mut words = translate::command(&rest, further)?;
    let is_given = |name: &str| further.iter().any(|word| word.starts_with(name));
    words.extend((!is_given("--kubelet-config")).then(|| key!("kubelet-config").flag(CONFIG)));
    words
        .extend([FLAGS].iter().chain(&EXTRA_FLAGS).map(|file| key!("kubelet-env-file").flag(file)));
    words.extend((!is_given("--cni-")).then(|| key!("cni-watch-dir").flag(CNI_CONFIGS)));
    Ok(words)
}

pub fn write(host: &Host, config: &Configuration, kubelet: &Value) -> anyhow::Result<()> {
    // CSI drivers and device plug-ins look for the kubelet there too.
    let own =
        if config.is_server() { Entry::Kubelet.at(&host.data_dir) } else { host.data_dir.clone() };
    files::private_directory(&own)?;
    // The node's own link would end with its next stop, and each start reads these files.
    run::traces::kubelet_links::release(&host.data_dir);
    if !config.is_server() && !Path::new(DIRECTORY).is_symlink() {
        link_entries(host)?;
    } else if fs::symlink_metadata(DIRECTORY).is_err() {
        std::os::unix::fs::symlink(own, DIRECTORY)
            .with_context(cannot("create", Path::new(DIRECTORY)))?;
    }
    let role = if config.is_server() { settings::Role::Server } else { settings::Role::Agent };
    let flags = items(&config.node, "nodeRegistration.kubeletExtraArgs").iter();
    let flags = Vec::from_iter(
        flags.map(|flag| format!("--{}={}", text(flag, "name"), text(flag, "value"))),
    );
    put(Path::new(CONFIG), &yaml(&usable(kubelet, role)))?;
    put(Path::new(FLAGS), &format!("KUBELET_KUBEADM_ARGS=\"{}\"\n", flags.join(" ")))?;
    if systemd::is_running() {
        write_units(role.name())?;
    }
    Ok(())
}

/// An agent's directory also has its volumes, and upstream's `kubeadm reset` empties the target of a link at
/// [`DIRECTORY`]. So single entries are linked; the node adds those for add-ons when it starts.
fn link_entries(host: &Host) -> anyhow::Result<()> {
    // `mkdir -p` fails on a link that leads nowhere.
    files::private_directory(&Entry::Seccomp.at(&host.data_dir))?;
    for entry in [Entry::Pki, Entry::Seccomp] {
        let link = entry.at(Path::new(DIRECTORY));
        if link.symlink_metadata().is_err() {
            host.link(&link, &entry.at(&host.data_dir))?;
        }
    }
    Ok(())
}

/// Without the fields that a server does without, which [`translate::command`] has warned of.
fn usable(kubelet: &Value, role: settings::Role) -> Value {
    let mut document = kubelet.clone();
    forget_client_ca(&mut document);
    let is_taken = |field: &String, value: &mut Value| {
        let mut flags = Flags::new(role, Path::new("/"));
        flags.add_kubelet_document("", json!({field: value}), Path::new(CONFIG));
        role == settings::Role::Agent || flags.finish().verdict.is_ok()
    };
    document.as_object_mut().into_iter().for_each(|fields| fields.retain(is_taken));
    document
}

/// A unit `kubelet` that runs nothing, and with which the service starts, stops and restarts.
fn write_units(role: &str) -> anyhow::Result<()> {
    let ([unit, overriding, joining], service) =
        (unit_files(role), format!("coracle-{role}.service"));
    if !UNIT_DIRECTORIES
        .iter()
        .any(|directory| Path::new(directory).join("kubelet.service").exists())
    {
        put(&unit, "[Install]\nWantedBy=multi-user.target\n")?;
    }
    put(
        &overriding,
        &format!(
            "[Unit]\nDescription=The kubelet within {service}\nWants={service}\nAfter={service}\n\n\
             [Service]\nType=oneshot\nRemainAfterExit=yes\nRestart=no\nExecStart=\nExecStart=systemctl is-active {service}\n"
        ),
    )?;
    put(&joining, "[Unit]\nPartOf=kubelet.service\nWants=kubelet.service\n")?;
    Manager::System.call(&["daemon-reload"]).map(drop)
}

fn put(path: &Path, content: &str) -> anyhow::Result<()> {
    fs::create_dir_all(files::parent(path)).with_context(cannot("create", files::parent(path)))?;
    files::write(path, base::file::PUBLIC, format!("{MARK}{content}").as_bytes())
}

/// Leaves the kubelet's settings in the data directory, where [`remove`] does not reach them.
pub fn set_aside(host: &Host) -> anyhow::Result<()> {
    if has_linked_entries(host) {
        for file in [CONFIG, FLAGS].map(Path::new).into_iter().filter(|file| file.exists()) {
            fs::copy(file, host.data_dir.join(file.strip_prefix(DIRECTORY)?))
                .with_context(cannot("copy", file))?;
        }
    }
    remove_link(host)
}

fn has_linked_entries(host: &Host) -> bool {
    fs::read_link(Entry::Seccomp.at(Path::new(DIRECTORY)))
        .is_ok_and(|target| target == Entry::Seccomp.at(&host.data_dir))
}

fn remove_link(host: &Host) -> anyhow::Result<()> {
    if fs::read_link(DIRECTORY).is_ok_and(|target| target.starts_with(&host.data_dir)) {
        files::remove(Path::new(DIRECTORY))?;
    }
    Ok(())
}

/// Removes those that still have the mark.
pub fn remove(host: &Host) -> anyhow::Result<()> {
    let is_ours = |path: &Path| fs::read_to_string(path).is_ok_and(|text| text.starts_with(MARK));
    let has_unit = is_ours(&unit_files("server")[1]) && systemd::is_running();
    if has_unit {
        Manager::System.call(&["disable", "--now", "kubelet.service"])?;
    }
    let all = ["server", "agent"]
        .into_iter()
        .flat_map(unit_files)
        .chain([CONFIG, FLAGS].map(PathBuf::from));
    all.filter(|path| is_ours(path)).try_for_each(|path| files::remove(&path))?;
    remove_link(host)?;
    if has_linked_entries(host) {
        eraser::remove_links(&host.data_dir)?;
        eraser::prune(&Entry::Seccomp.at(&host.data_dir))?;
        eraser::prune(Path::new(DIRECTORY))?;
    }
    files::remove(&Path::new(CNI_CONFIGS).join(run::node::cni_watch::FILE))?;
    if has_unit {
        Manager::System.call(&["daemon-reload"])?;
    }
    Ok(())
}
