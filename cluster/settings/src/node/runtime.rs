//! Flags of `up` and `kubelet` for the container runtime, and the node of a CRI runtime.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{ArgAction, value_parser};
use container_runtime::containers::Handlers;
use kubelet_lite::RuntimeKind;
use kubelet_lite::pod::image_gc::ImageGc;
use kubelet_lite::pod::policy::Policy;
use local::exit::Usage;

use super::hardening::HardeningOptions;
use super::logs::PodLogOptions;
use super::registries::RegistryOptions;
use crate::declaration::Declared;
use crate::kinds::{Directory, Socket};

pub const CONTAINERD: &str = "/run/containerd/containerd.sock";
const LIMITED_SWAP: &str = "LimitedSwap";

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode)]
pub struct RuntimeOptions {
    /// Socket of a CRI runtime; implies --runtime cri [default: unix:///run/containerd/containerd.sock]
    #[arg(long, value_name = "URL", value_parser = |text: &str| socket(text).map(Socket))]
    #[setting(topic = Runtime, ignored_in_tests)]
    pub container_runtime_endpoint: Option<Socket>,
    /// Socket of the CRI image service, if it is separate
    #[arg(long, value_name = "URL", value_parser = |text: &str| socket(text).map(Socket))]
    #[setting(topic = Runtime, ignored_in_tests)]
    pub image_service_endpoint: Option<Socket>,
    /// cgroup driver of a CRI runtime that does not report its own
    #[arg(long, value_name = "NAME", default_value = "cgroupfs", value_parser = ["cgroupfs", "systemd"])]
    #[setting(topic = Runtime, ignored_in_tests)]
    pub cgroup_driver: String,
    /// A CRI runtime's CNI configurations, where the built-in network is added [default: /etc/cni/net.d]
    #[arg(long, value_name = "DIR", conflicts_with = "cni_conf_dir")]
    #[setting(topic = Runtime, ignored_in_tests)]
    pub cri_cni_conf_dir: Option<Directory>,
    /// A CRI runtime's CNI plugin directory, where this program is linked [default: /opt/cni/bin, /usr/lib/cni]
    #[arg(long, value_name = "DIR", conflicts_with = "cni_conf_dir")]
    #[setting(topic = Runtime, ignored_in_tests)]
    pub cri_cni_bin_dir: Option<Directory>,
    /// Start containers with runc, crun, runsc or nvidia: all, or those of a RuntimeClass handler; may be repeated
    #[arg(long, value_name = "[HANDLER=]PROGRAM", value_parser = handler)]
    #[setting(topic = Runtime, ignored_in_tests)]
    oci_runtime: Vec<(String, PathBuf)>,
    /// Give the seccomp profile RuntimeDefault to containers that name none
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", action = ArgAction::Set)]
    #[setting(topic = Runtime, ignored_in_tests)]
    #[setting(protects_unless("false"))]
    pub seccomp_default: Option<bool>,
    /// Refuse to start on a host with swap
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_value_t = false, default_missing_value = "true", action = ArgAction::Set)]
    #[setting(topic = Nodes, ignored_in_tests)]
    fail_swap_on: bool,
    /// LimitedSwap lets Burstable pods swap in proportion to their memory requests
    #[arg(long, value_name = "NAME", default_value = "NoSwap", value_parser = ["NoSwap", LIMITED_SWAP])]
    #[setting(topic = Nodes, ignored_in_tests)]
    swap_behavior: String,
    /// Disk usage above which unused images are removed; 100 for never
    #[arg(long, value_name = "PERCENT", default_value_t = 85, value_parser = value_parser!(u64).range(..=100))]
    #[setting(topic = Images, ignored_in_tests)]
    image_gc_high_threshold: u64,
    /// Disk usage at which image garbage collection stops
    #[arg(long, value_name = "PERCENT", default_value_t = 80, value_parser = value_parser!(u64).range(..=100))]
    #[setting(topic = Images, ignored_in_tests)]
    image_gc_low_threshold: u64,
    /// Minimum time between an image's pull and its garbage collection
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::flags::duration)]
    #[setting(topic = Images, ignored_in_tests)]
    minimum_image_ttl_duration: Duration,
    /// Images that are never removed, separated by commas
    #[arg(long, value_name = "IMAGES", value_delimiter = ',', value_parser = image)]
    #[setting(topic = Images, ignored_in_tests)]
    pinned_images: Vec<String>,
    #[command(flatten)]
    pub logs: PodLogOptions,
    #[command(flatten)]
    pub registries: RegistryOptions,
    #[command(flatten)]
    pub hardening: HardeningOptions,
}

impl RuntimeOptions {
    /// `--runtime`, or what an endpoint implies.
    pub fn kind(&self, flag: RuntimeKind) -> RuntimeKind {
        match flag {
            RuntimeKind::Auto if self.container_runtime_endpoint.is_some() => RuntimeKind::Cri,
            RuntimeKind::Auto if !self.oci_runtime.is_empty() => RuntimeKind::Containers,
            other => other,
        }
    }

    pub fn check(&self, flag: RuntimeKind) -> Result<(), Usage> {
        use RuntimeKind::{Containers, Cri};

        let (kind, has_programs) = (self.kind(flag), !self.oci_runtime.is_empty());
        for (name, is_given, needed) in [
            ("container-runtime-endpoint", self.container_runtime_endpoint.is_some(), Cri),
            ("image-service-endpoint", self.image_service_endpoint.is_some(), Cri),
            ("cri-cni-conf-dir", self.cri_cni_conf_dir.is_some(), Cri),
            ("cri-cni-bin-dir", self.cri_cni_bin_dir.is_some(), Cri),
            ("oci-runtime", has_programs, Containers),
        ] {
            if is_given && kind != needed {
                return Err(Usage(format!("--{name} needs --runtime {needed}, not {kind}")));
            }
        }
        let is_unified = || Path::new("/sys/fs/cgroup/cgroup.controllers").exists();
        let fault = if self.image_gc_low_threshold >= self.image_gc_high_threshold {
            "--image-gc-low-threshold must be less than --image-gc-high-threshold"
        } else if (kind == Cri || has_programs) && !nix::unistd::geteuid().is_root() {
            "--runtime cri and --oci-runtime need root"
        } else if self.fail_swap_on && swap_bytes() > 0 {
            "this host has swap: run `swapoff -a`, or set --fail-swap-on=false"
        } else if self.swap_behavior == LIMITED_SWAP && !is_unified() {
            "--swap-behavior LimitedSwap needs cgroup v2, and this host has v1: use NoSwap"
        } else {
            self.registries.check(kind)?;
            return self.logs.check().and_then(|()| self.hardening.check());
        };
        Err(Usage(fault.to_owned()))
    }

    /// Handlers of the built-in runtime.
    pub fn handlers(&self) -> Handlers {
        if self.cgroup_driver == "systemd" {
            tracing::warn!("--cgroup-driver is for CRI runtimes: the built-in one uses cgroupfs");
        }
        Handlers(self.oci_runtime.iter().cloned().collect())
    }

    pub fn policy(&self) -> Policy {
        Policy {
            images: ImageGc {
                high_percent: self.image_gc_high_threshold,
                low_percent: self.image_gc_low_threshold,
                min_age: self.minimum_image_ttl_duration,
                pinned: self.pinned_images.clone(),
            },
            credentials: self.registries.credentials(),
            swap_bytes: if self.swap_behavior == LIMITED_SWAP { swap_bytes() } else { 0 },
            seccomp_default: self.seccomp_default == Some(true),
            log_limits: self.logs.limits(),
            system_logs: self.logs.system_logs(),
            ..self.hardening.policy()
        }
    }
}

fn swap_bytes() -> u64 {
    nix::sys::sysinfo::sysinfo().map_or(0, |machine| machine.swap_total())
}

pub fn socket(text: &str) -> Result<PathBuf, String> {
    let path =
        Some(text.strip_prefix("unix://").unwrap_or(text)).filter(|path| path.starts_with('/'));
    path.map(PathBuf::from)
        .ok_or_else(|| format!("a socket such as unix://{CONTAINERD} is expected"))
}

pub(crate) fn handler(text: &str) -> Result<(String, PathBuf), String> {
    let (name, program) = text.split_once('=').unwrap_or(("", text));
    let found = match program.contains('/') {
        true => std::path::absolute(program).ok().filter(|path| path.is_file()),
        false => network::nat::find_program(program, std::env::var_os("PATH").as_deref()),
    };
    // A handler such as `nvidia` stands for its program.
    let found = found.or_else(|| Handlers::default().program(program).ok().flatten());
    let found =
        found.ok_or_else(|| format!("no program {program:?}: install it, or give its path"))?;
    Ok((name.to_owned(), found))
}

fn image(text: &str) -> Result<String, String> {
    let parsed = container_runtime::image::Reference::parse(text);
    parsed.map(|_| text.to_owned()).map_err(|error| error.to_string())
}
