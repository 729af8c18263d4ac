//! Huge pages: the machine's pools, and the names that the API and the kernel have for their sizes.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use base::order::CollectOrdered;
use objects::quantity::Quantity;

use crate::eviction::quantity;
use crate::pod::types::Pod;

pub const DIRECTORY: &str = "/sys/kernel/mm/hugepages";
const RESOURCE_PREFIX: &str = "hugepages-";
/// The medium of an emptyDir, alone or before a dash and a size.
pub const MEDIUM: &str = "HugePages";

/// Bytes of each pool, by the bytes of its pages.
pub type Pools = BTreeMap<u64, u64>;

/// Empty if the kernel has no huge pages.
pub fn read(directory: &Path) -> Pools {
    let pool = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let size = name.strip_prefix(RESOURCE_PREFIX)?.strip_suffix("kB")?;
        let page = size.parse::<u64>().ok()?.checked_mul(1024)?;
        let pages = fs::read_to_string(entry.path().join("nr_hugepages")).ok()?;
        Some((page, page.saturating_mul(pages.trim().parse().ok()?)))
    };
    fs::read_dir(directory).into_iter().flatten().flatten().filter_map(pool).collect_map()
}

/// Such as `hugepages-2Mi`.
pub fn resource(page_bytes: u64) -> String {
    format!("{RESOURCE_PREFIX}{}", quantity(page_bytes))
}

/// The limits of a cgroup that has `amount` of each resource. As upstream, what it does not ask for is 0.
pub fn limits(pools: &Pools, amount: impl Fn(&str) -> i64) -> BTreeMap<String, u64> {
    let filled = pools.iter().filter(|(_, bytes)| **bytes > 0);
    filled
        .map(|(page, _)| (kernel_name(*page), amount(&resource(*page)).unsigned_abs()))
        .collect_map()
}

fn kernel_name(page_bytes: u64) -> String {
    match page_bytes {
        0x4000_0000.. => format!("{}GB", page_bytes >> 30),
        0x10_0000.. => format!("{}MB", page_bytes >> 20),
        _ => format!("{}KB", page_bytes >> 10),
    }
}

/// The size of the pages of an emptyDir: the one that its medium names, or the only one of the pod.
pub fn page_bytes(pod: &Pod, medium: &str) -> Result<u64, String> {
    let parse = |size: &str| u64::try_from(Quantity::parse(size).ok()?.value()).ok();
    let lists = pod.spec.all_containers().map(|container| &container.resources.limits);
    let names =
        lists.chain(pod.spec.resources.iter().map(|own| &own.limits)).flat_map(BTreeMap::keys);
    let mut sizes: Vec<u64> =
        names.filter_map(|name| parse(name.strip_prefix(RESOURCE_PREFIX)?)).collect();
    if medium != MEDIUM {
        let named = medium.strip_prefix(MEDIUM).and_then(|rest| parse(rest.strip_prefix('-')?));
        sizes.retain(|size| Some(*size) == named);
    }
    sizes.dedup();
    match sizes[..] {
        [size] => Ok(size),
        [] => {
            Err(format!("emptyDir: medium {medium:?} needs a limit of such huge pages in the pod"))
        }
        _ => Err(format!("emptyDir: the pod has several sizes of huge pages: write {MEDIUM}-SIZE")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pools_become_resources_and_limits() {
        let directory = tempfile::tempdir().expect("a directory");
        for (name, pages) in
            [("64kB", "1\n"), ("2048kB", "3\n"), ("32768kB", "0\n"), ("1048576kB", "1\n")]
        {
            let pool = directory.path().join(format!("hugepages-{name}"));
            fs::create_dir(&pool).expect("made");
            fs::write(pool.join("nr_hugepages"), pages).expect("written");
        }
        let pools = read(directory.path());
        assert_eq!((pools.len(), pools[&(2 << 20)]), (4, 6 << 20));
        let found = limits(&pools, |name| if name == "hugepages-2Mi" { 7 } else { 0 });
        assert_eq!(json!(found), json!({"64KB": 0, "2MB": 7, "1GB": 0}));
    }

    #[test]
    fn a_volume_has_a_size_of_its_pod() {
        for (sizes, medium, wanted) in [
            (&["2Mi", "2Mi"][..], "HugePages", Some(2 << 20)),
            (&["2Mi", "1Gi"], "HugePages-1Gi", Some(1 << 30)),
            (&["2Mi", "1Gi"], "HugePages", None),
            (&["2Mi"], "HugePages-1Gi", None),
            (&["2Mi"], "HugePagesX", None),
            (&[], "HugePages", None),
        ] {
            let container =
                |size| json!({"resources": {"limits": {format!("hugepages-{size}"): "2Gi"}}});
            let containers: Vec<_> = sizes.iter().map(container).collect();
            let pod = serde_json::from_value(json!({"spec": {"containers": containers}}));
            assert_eq!(page_bytes(&pod.expect("a pod"), medium).ok(), wanted, "{sizes:?} {medium}");
        }
    }
}
