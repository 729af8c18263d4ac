//! Numbers of system calls by name.

use std::collections::HashMap;
use std::sync::LazyLock;

/// One line per system call: name, number on x86_64, number on aarch64; `-` where it does not exist.
/// From the kernel's own tables, up to Linux 6.17.
const TABLE: &str = include_str!("syscalls.txt");

type Numbers = HashMap<&'static str, i64>;

/// The number of a system call on this machine. `None` if it does not exist here.
pub(super) fn number(name: &str) -> Option<i64> {
    static NUMBERS: LazyLock<Numbers> = LazyLock::new(|| numbers(std::env::consts::ARCH));
    NUMBERS.get(name).copied()
}

fn numbers(architecture: &str) -> Numbers {
    let number = |line: &'static str| {
        let mut fields = line.split(' ');
        let (name, x86_64, aarch64) = (fields.next()?, fields.next()?, fields.next()?);
        let number = match architecture {
            "x86_64" => x86_64,
            "aarch64" => aarch64,
            _ => return None,
        };
        Some((name, number.parse().ok()?))
    };
    TABLE.lines().filter_map(number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_the_kernels() {
        for (name, x86_64, aarch64) in [
            ("read", Some(0), Some(63)),
            ("open", Some(2), None),
            ("openat", Some(257), Some(56)),
            ("newfstatat", Some(262), Some(79)),
            ("clone3", Some(435), Some(435)),
            ("mseal", Some(462), Some(462)),
            ("socketcall", None, None),
        ] {
            assert_eq!(numbers("x86_64").get(name).copied(), x86_64, "{name}");
            assert_eq!(numbers("aarch64").get(name).copied(), aarch64, "{name}");
        }
        assert_eq!(number("execve"), Some(nix::libc::SYS_execve));
        assert_eq!(number("seccomp"), Some(nix::libc::SYS_seccomp));
        assert!(TABLE.lines().all(|line| line.split(' ').count() == 3));
    }
}
