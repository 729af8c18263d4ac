//! Capacity and identity of the machine, from `/proc`, `/sys` and `/etc`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use base::memory::meminfo;
use base::order::CollectOrdered;

use super::huge_pages;
use crate::eviction::{Signal, quantity};

/// Default number of pods per node, as upstream.
pub const MAX_PODS: u32 = 110;

/// Resources that a node offers to pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    pub milli_cpu: u64,
    pub memory_bytes: u64,
    pub ephemeral_storage_bytes: u64,
    pub pods: u32,
    /// Processes and threads; 0 if the host does not tell. The Node does not list them.
    pub pids: u64,
    pub huge_pages: huge_pages::Pools,
}

impl Capacity {
    /// Processors that this process may use, all memory, and the size of the file system at `root`
    /// or at its nearest existing parent.
    pub fn of_machine(root: &Path) -> Self {
        let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let memory_bytes = memory_bytes(&read("/proc/meminfo")).unwrap_or(0);
        let ephemeral_storage_bytes = root
            .ancestors()
            .find_map(|path| rustix::fs::statvfs(path).ok())
            .map_or(0, |stat| stat.f_blocks.saturating_mul(stat.f_frsize));
        Self {
            milli_cpu: cpus as u64 * 1000,
            memory_bytes,
            ephemeral_storage_bytes,
            pods: MAX_PODS,
            pids: Signal::Pids.measure(root).map_or(0, |reading| reading.capacity),
            huge_pages: huge_pages::Pools::new(),
        }
    }

    pub fn without(&self, reserved: &Self) -> Self {
        Self {
            milli_cpu: self.milli_cpu.saturating_sub(reserved.milli_cpu),
            memory_bytes: self.memory_bytes.saturating_sub(reserved.memory_bytes),
            ephemeral_storage_bytes: self
                .ephemeral_storage_bytes
                .saturating_sub(reserved.ephemeral_storage_bytes),
            pods: self.pods,
            pids: self.pids.saturating_sub(reserved.pids),
            huge_pages: self.huge_pages.clone(),
        }
    }

    /// As the API writes a resource list.
    pub fn list(&self) -> BTreeMap<String, String> {
        let cpu = if self.milli_cpu.is_multiple_of(1000) {
            (self.milli_cpu / 1000).to_string()
        } else {
            format!("{}m", self.milli_cpu)
        };
        let kibibytes = |bytes: u64| format!("{}Ki", bytes / 1024);
        let mut list = [
            ("cpu".to_owned(), cpu),
            ("memory".to_owned(), kibibytes(self.memory_bytes)),
            ("ephemeral-storage".to_owned(), kibibytes(self.ephemeral_storage_bytes)),
            ("pods".to_owned(), self.pods.to_string()),
        ]
        .into_iter()
        .collect_map();
        for (page, bytes) in &self.huge_pages {
            list.insert(huge_pages::resource(*page), quantity(*bytes).to_string());
        }
        list
    }
}

/// `status.nodeInfo`, apart from versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    pub machine_id: String,
    pub system_uuid: String,
    pub boot_id: String,
    pub kernel_version: String,
    pub os_image: String,
    /// Go's name, as labels use it: `amd64`.
    pub architecture: &'static str,
    pub swap_bytes: Option<u64>,
}

impl Machine {
    pub fn read() -> Self {
        let machine_id = first_line(&read("/etc/machine-id"));
        let system_uuid = first_line(&read("/sys/class/dmi/id/product_uuid"));
        Self {
            system_uuid: if system_uuid.is_empty() { machine_id.clone() } else { system_uuid },
            machine_id,
            boot_id: first_line(&read("/proc/sys/kernel/random/boot_id")),
            kernel_version: first_line(&read("/proc/sys/kernel/osrelease")),
            os_image: os_image(&read("/etc/os-release")),
            architecture: architecture(std::env::consts::ARCH),
            swap_bytes: meminfo(&read("/proc/meminfo"), "SwapTotal"),
        }
    }
}

/// A missing file reads as empty.
pub(crate) fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().trim().to_owned()
}

fn memory_bytes(text: &str) -> Option<u64> {
    meminfo(text, "MemTotal")
}

fn os_image(os_release: &str) -> String {
    let name = os_release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    name.map_or_else(|| "Linux".to_owned(), |name| name.trim_matches('"').to_owned())
}

fn architecture(rust: &'static str) -> &'static str {
    match rust {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "x86" => "386",
        "powerpc64" => "ppc64le",
        "loongarch64" => "loong64",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_files_formats() {
        let text = "MemTotal:        2048 kB\nMemFree: 1 kB\nSwapTotal:       0 kB\n";
        assert_eq!(memory_bytes(text), Some(2 << 20));
        assert_eq!(meminfo(text, "SwapTotal"), Some(0));
        assert_eq!(meminfo("", "MemTotal"), None);
        assert_eq!(os_image("ID=x\nPRETTY_NAME=\"Debian 12\"\n"), "Debian 12");
        assert_eq!(os_image(""), "Linux");
        assert_eq!(architecture("x86_64"), "amd64");
    }

    #[test]
    fn capacity_is_written_as_quantities() {
        let capacity = Capacity {
            milli_cpu: 1500,
            memory_bytes: 4096,
            pods: 7,
            huge_pages: [(2 << 20, 4 << 20)].into(),
            ..Capacity::default()
        };
        let list = capacity.list();
        assert_eq!(list["hugepages-2Mi"], "4Mi");
        assert_eq!((list["cpu"].as_str(), list["memory"].as_str()), ("1500m", "4Ki"));
        assert_eq!((list["pods"].as_str(), list["ephemeral-storage"].as_str()), ("7", "0Ki"));
    }

    #[test]
    fn this_machine_has_a_kernel_and_memory() {
        assert!(!Machine::read().kernel_version.is_empty());
        let capacity = Capacity::of_machine(Path::new("/no/such/place"));
        assert!(capacity.memory_bytes > 0 && capacity.ephemeral_storage_bytes > 0);
    }
}
