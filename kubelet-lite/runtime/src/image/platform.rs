//! Platforms of images, and the choice of the one that suits this machine best.

use base::order::Order;
use serde::{Deserialize, Serialize};

use super::config::Descriptor;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Platform {
    #[serde(default)]
    pub architecture: String,
    #[serde(default)]
    pub os: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
}

/// Platforms that a machine's processor can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Machine {
    pub architecture: &'static str,
    /// Highest x86-64 microarchitecture level (1 to 4) or ARM version; 0 for other architectures.
    pub level: u32,
}

impl Machine {
    /// The machine that this process runs on.
    pub(crate) fn this() -> Self {
        let architecture = architecture();
        let level = match architecture {
            "amd64" => x86_level(),
            "arm64" => 8,
            "arm" => 7,
            _ => 0,
        };
        Self { architecture, level }
    }
}

impl std::fmt::Display for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.level {
            0 => write!(f, "linux/{}", self.architecture),
            level => write!(f, "linux/{}/v{level}", self.architecture),
        }
    }
}

impl Platform {
    /// How well `machine` runs this platform: higher is better, `None` is not at all.
    pub(crate) fn rank(&self, machine: Machine) -> Option<u32> {
        // As in containerd, 32-bit images come after all of the machine's own.
        const OWN: u32 = 100;
        let narrow = match machine.architecture {
            "amd64" => Machine { architecture: "386", level: 0 },
            "arm64" => Machine { architecture: "arm", level: 7 },
            _ => machine,
        };
        self.level(machine).map(|level| OWN + level).or_else(|| self.level(narrow))
    }

    fn level(&self, machine: Machine) -> Option<u32> {
        let is_linux = self.os.is_empty() || self.os.eq_ignore_ascii_case("linux");
        if !is_linux || self.architecture() != machine.architecture {
            return None;
        }
        let variant = self.variant.as_deref().unwrap_or("");
        let level = match (machine.architecture, variant) {
            ("amd64", "") => 1,
            ("arm64", "") => 8,
            ("arm", "") => 7,
            ("amd64" | "arm", variant) => variant.strip_prefix('v')?.parse().ok()?,
            ("arm64", "v8") => 8,
            // Extensions beyond ARMv8 cannot be told apart here: the last resort.
            _ => 0,
        };
        (level <= machine.level).then_some(level)
    }

    /// The architecture by its usual name. Hand-made images have that of `uname`, which containerd takes.
    pub(crate) fn architecture(&self) -> &str {
        match self.architecture.as_str() {
            "x86_64" | "x86-64" => "amd64",
            "aarch64" => "arm64",
            "i386" => "386",
            other => other,
        }
    }

    /// An entry without an architecture tells no platform.
    pub(crate) fn is_told(&self) -> bool {
        !self.architecture.is_empty()
    }
}

impl std::fmt::Display for Platform {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.os, self.architecture)?;
        match &self.variant {
            Some(variant) if !variant.is_empty() => write!(f, "/{variant}"),
            _ => Ok(()),
        }
    }
}

/// The entries of an index that `machine` may run, the best first. Those that tell no platform come
/// last: only their configuration shows whether they fit.
pub(crate) fn candidates(manifests: &[Descriptor], machine: Machine) -> Vec<Descriptor> {
    let mut ranked: Vec<(Option<u32>, Descriptor)> = vec![];
    for manifest in manifests {
        let rank = match manifest.platform.as_ref().filter(|platform| platform.is_told()) {
            None => None,
            Some(platform) => match platform.rank(machine) {
                None => continue,
                rank => rank,
            },
        };
        ranked.push((rank, manifest.clone()));
    }
    ranked.order_by_key(|(rank, _)| std::cmp::Reverse(*rank)); // Stable: the index's order decides.
    ranked.into_iter().map(|(_, manifest)| manifest).collect()
}

/// This machine's architecture as images name it.
pub(crate) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "386",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        other => other,
    }
}

#[cfg(target_arch = "x86_64")]
fn x86_level() -> u32 {
    macro_rules! has {
        ($($feature:tt)+) => { $(std::arch::is_x86_feature_detected!($feature))&&+ };
    }
    let v2 = has!("sse3" "ssse3" "sse4.1" "sse4.2" "popcnt" "cmpxchg16b");
    let v3 = v2 && has!("avx" "avx2" "bmi1" "bmi2" "f16c" "fma" "lzcnt" "movbe");
    let v4 = v3 && has!("avx512f" "avx512bw" "avx512cd" "avx512dq" "avx512vl");
    1 + u32::from(v2) + u32::from(v3) + u32::from(v4)
}

#[cfg(not(target_arch = "x86_64"))]
fn x86_level() -> u32 {
    1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(platform: &str) -> Descriptor {
        let mut parts = platform.split('/').map(ToOwned::to_owned);
        let platform = (!platform.is_empty()).then(|| Platform {
            os: parts.next().unwrap_or_default(),
            architecture: parts.next().unwrap_or_default(),
            variant: parts.next(),
        });
        Descriptor { platform, ..Descriptor::default() }
    }

    #[test]
    fn the_best_that_runs_comes_first() {
        let machine = |architecture, level| Machine { architecture, level };
        for (machine, index, expected) in [
            (
                machine("amd64", 2),
                "linux/amd64/v3 linux/amd64 linux/amd64/v2",
                "linux/amd64/v2 linux/amd64",
            ),
            (machine("amd64", 3), "linux/amd64 linux/amd64/v3", "linux/amd64/v3 linux/amd64"),
            (machine("amd64", 1), "linux/amd64/v3", ""),
            (machine("amd64", 1), "linux/386 linux/amd64", "linux/amd64 linux/386"),
            (machine("amd64", 4), "unknown/unknown windows/amd64 linux/arm64", ""),
            (
                machine("arm64", 8),
                "linux/arm64/v9 linux/arm/v7 linux/arm64/v8",
                "linux/arm64/v8 linux/arm64/v9 linux/arm/v7",
            ),
            (
                machine("arm", 7),
                "linux/arm/v5 linux/arm/v7 linux/arm/v6",
                "linux/arm/v7 linux/arm/v6 linux/arm/v5",
            ),
            (machine("amd64", 1), "linux/aarch64 Linux/x86_64 /amd64", "Linux/x86_64 /amd64"),
            (machine("riscv64", 0), "linux/riscv64", "linux/riscv64"),
        ] {
            let index: Vec<Descriptor> = index.split(' ').map(entry).collect();
            let chosen = candidates(&index, machine);
            let chosen: Vec<String> =
                chosen.iter().flat_map(|entry| &entry.platform).map(ToString::to_string).collect();
            assert_eq!(chosen.join(" "), expected, "{machine}");
        }
    }

    #[test]
    fn entries_without_a_platform_are_looked_into_last() {
        let chosen = candidates(
            &[entry(""), entry("linux/amd64")],
            Machine { architecture: "amd64", level: 1 },
        );
        assert_eq!(
            chosen.iter().map(|entry| entry.platform.is_some()).collect::<Vec<_>>(),
            [true, false]
        );
    }
}
