//! The figures of the machine as a whole: cAdvisor's root group, read from `/proc`.

use std::collections::HashMap;

use base::memory::meminfo;

use crate::node::machine::read;
use crate::runtime::{DiskTraffic, Interface, Statistics};

/// Unit of `/proc/diskstats`, whatever the disk's own is.
const SECTOR_BYTES: u64 = 512;

/// The statistics of the root group, and the paths of block devices by `MAJOR:MINOR`. Blocking.
pub fn statistics() -> (Statistics, HashMap<String, String>) {
    let memory = read("/proc/meminfo");
    let bytes = |name: &str| meminfo(&memory, name);
    let mut interfaces = Interface::parse(&read("/proc/self/net/dev"));
    interfaces.retain(|interface| !is_of_pod(&interface.name));
    let disks: Vec<_> = read("/proc/diskstats").lines().filter_map(disk).collect();
    let paths = disks.iter().map(|(path, disk)| (disk.device.clone(), path.clone())).collect();
    // A partition's traffic is in that of its disk.
    let is_whole = |disk: &DiskTraffic| {
        !std::path::Path::new(&format!("/sys/dev/block/{}/partition", disk.device)).exists()
    };
    let used = disks.into_iter().map(|(_, disk)| disk).filter(|disk| disk.reads + disk.writes > 0);
    let swap = bytes("SwapTotal").zip(bytes("SwapFree"));
    let statistics = Statistics {
        cgroup: "/".to_owned(),
        rss_bytes: bytes("AnonPages"),
        cache_bytes: bytes("Cached").zip(bytes("Buffers")).map(|(files, blocks)| files + blocks),
        mapped_bytes: bytes("Mapped"),
        swap_bytes: swap.map(|(total, free)| total.saturating_sub(free)),
        disks: used.filter(is_whole).collect(),
        interfaces,
        ..Statistics::default()
    };
    (statistics, paths)
}

/// True for the host's end of a pod's link: `veth…`, or the built-in network's `cvTAG-…`.
fn is_of_pod(interface: &str) -> bool {
    interface.starts_with("veth") || interface.starts_with("cv") && interface.contains('-')
}

fn disk(line: &str) -> Option<(String, DiskTraffic)> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let number = |index: usize| columns.get(index)?.parse::<u64>().ok();
    let traffic = DiskTraffic {
        device: format!("{}:{}", number(0)?, number(1)?),
        reads: number(3)?,
        read_bytes: number(5)?.saturating_mul(SECTOR_BYTES),
        writes: number(7)?,
        written_bytes: number(9)?.saturating_mul(SECTOR_BYTES),
    };
    Some((format!("/dev/{}", columns.get(2)?), traffic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_has_its_path_and_its_traffic_in_bytes() {
        let device = "254:16".to_owned();
        let traffic =
            DiskTraffic { device, reads: 1, read_bytes: 1536, writes: 5, written_bytes: 3584 };
        assert_eq!(disk(" 254  16 vdb 1 2 3 4 5 6 7 8 0 0"), Some(("/dev/vdb".into(), traffic)));
        assert_eq!(disk("254 16 vdb 1"), None);
    }
}
