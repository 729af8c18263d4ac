//! Version and modules of the kernel.

use std::fs;
use std::path::Path;

use container_runtime::containers::{MountTree, Unsupported};

use super::finding::{Finding, Status};
use super::packages::Package;

const CHECK: &str = "kernel";
const NEWER_KERNEL: &str = "coracle up --runtime hollow  # simulates pods; real ones need a newer kernel, such as \
    that of your distribution's backports, or --runtime cri";
/// Every pod needs them. The kernel loads them on demand, also for a user.
const MODULES: [&str; 3] = ["overlay", "bridge", "veth"];

/// `if_too_old` is the weight of a kernel that cannot run the built-in runtime.
pub fn check(if_too_old: Status) -> Vec<Finding> {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let release = release.trim();
    let modules = Modules::of(release);
    let mut faults = Vec::from_iter(too_old().map(|old| Finding { status: if_too_old, ..old }));
    faults.extend(modules.lacking());
    faults.extend(nf_tables());
    if faults.is_empty() {
        faults.push(Finding::ok(
            CHECK,
            format!("Linux {release} has the calls and modules that pods need"),
        ));
    }
    faults
}

/// A problem if the kernel lacks a system call of every container and every isolated node.
pub fn too_old() -> Option<Finding> {
    let cause = || Unsupported::OldKernel.to_string();
    (!MountTree::is_supported()).then(|| Finding::problem(CHECK, cause(), NEWER_KERNEL))
}

pub fn nf_tables() -> Option<Finding> {
    matches!(network::nftables::is_supported(), Ok(false)).then(|| {
        let cause = "the kernel lacks nf_tables, without which pods have no host ports and no network policies, and \
                     root's pods do not reach the internet";
        Finding::problem(CHECK, cause, "sudo modprobe nf_tables")
    })
}

/// The lists of a kernel's modules, if they are installed; containers have none.
struct Modules(Option<String>);

impl Modules {
    fn of(release: &str) -> Self {
        let read =
            |list| fs::read_to_string(Path::new("/lib/modules").join(release).join(list)).ok();
        Self(
            read("modules.dep")
                .zip(read("modules.builtin"))
                .map(|(built, built_in)| built + &built_in),
        )
    }

    fn has(&self, module: &str) -> Option<bool> {
        let is_loaded = Path::new("/sys/module").join(module).exists();
        Some(is_loaded || self.0.as_ref()?.contains(&format!("/{module}.ko")))
    }

    fn lacking(&self) -> Option<Finding> {
        let missing =
            Vec::from_iter(MODULES.into_iter().filter(|name| self.has(name) == Some(false)));
        (!missing.is_empty()).then(|| {
            let cause = format!("the kernel lacks the modules {}", missing.join(", "));
            Finding::problem(CHECK, cause, Package::Modules.command())
        })
    }
}
