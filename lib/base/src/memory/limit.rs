//! The memory that this process may use: the tightest limit of its cgroups, or the host's memory.

use std::fs;
use std::path::Path;

/// The tightest limit, or `None` on a system without Linux's files.
pub fn limit_bytes() -> Option<u64> {
    limit_below(Path::new("/"))
}

/// The bytes of the line `name` in the text of `/proc/meminfo`.
pub fn meminfo(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok().map(|kib| kib * 1024)
}

/// A file that cannot be read sets no limit.
fn limit_below(root: &Path) -> Option<u64> {
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap_or_default();
    let (groups, mount) = (read("proc/self/cgroup"), root.join("sys/fs/cgroup"));
    let of_groups = groups.lines().filter_map(|line| group_limit(&mount, line));
    of_groups.chain(meminfo(&read("proc/meminfo"), "MemTotal")).min()
}

/// The tightest limit of the group in a line of `/proc/self/cgroup`, and of its parents. A container
/// may have its own group mounted as the top, where the walk finds it too.
fn group_limit(mount: &Path, line: &str) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
    let files: &[&str] = match controllers {
        "" => &["memory.max", "memory.high"],
        _ if controllers.split(',').any(|name| name == "memory") => &["memory.limit_in_bytes"],
        _ => return None,
    };
    let top = mount.join(controllers);
    let directories = Path::new(group).ancestors().map(|group| top.join(group));
    let paths = directories.flat_map(|group| files.iter().map(move |file| group.join(file)));
    paths.filter_map(|path| fs::read_to_string(path).ok()?.trim().parse::<u64>().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().expect("a directory");
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("created");
            fs::write(path, text).expect("written");
        };
        write("proc/self/cgroup", groups);
        write("proc/meminfo", "MemTotal:        1 kB\nMemFree: 0 kB\n");
        for (path, text) in files {
            write(&format!("sys/fs/cgroup/{path}"), text);
        }
        limit_below(root.path())
    }

    #[test]
    fn the_tightest_limit_of_the_group_its_parents_and_the_host_counts() {
        let v2 = "0::/a/b\n";
        assert_eq!(limit(v2, &[("a/b/memory.max", "max\n")]), Some(1024));
        assert_eq!(limit(v2, &[("a/b/memory.max", "9\n"), ("a/memory.max", "7\n")]), Some(7));
        assert_eq!(limit(v2, &[("a/b/memory.max", "9\n"), ("a/b/memory.high", "5\n")]), Some(5));
        assert_eq!(limit(v2, &[("a/other/memory.max", "9\n")]), Some(1024));
        assert_eq!(limit("0::/\n", &[("memory.max", "9\n")]), Some(9));

        let v1 = "5:cpu:/c\n4:memory:/a/b\n0::/\n";
        let none = ("memory/a/b/memory.limit_in_bytes", "9223372036854771712\n");
        assert_eq!(limit(v1, &[none]), Some(1024));
        assert_eq!(limit(v1, &[none, ("memory/a/memory.limit_in_bytes", "7\n")]), Some(7));
        assert_eq!(limit(v1, &[("memory/memory.limit_in_bytes", "3\n")]), Some(3));
    }

    #[test]
    fn a_system_without_the_files_has_no_limit() {
        assert_eq!(limit_below(tempfile::tempdir().expect("a directory").path()), None);
    }
}
