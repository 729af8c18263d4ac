//! The commands that install what a host lacks, by its distribution.

/// Something that a distribution has in a package.
#[derive(Clone, Copy, Debug)]
pub enum Package {
    /// `newuidmap` and `newgidmap`.
    IdMaps,
    /// The modules of the running kernel.
    Modules,
}

impl Package {
    pub fn command(self) -> String {
        let read = |path| std::fs::read_to_string(path);
        let release = read("/etc/os-release").or_else(|_| read("/usr/lib/os-release"));
        self.command_on(&release.unwrap_or_default())
    }

    /// The distribution itself counts first, then those that it is like.
    fn command_on(self, os_release: &str) -> String {
        let value = |key| os_release.lines().find_map(|line| line.strip_prefix(key));
        let values = ["ID=", "ID_LIKE="].into_iter().filter_map(value);
        let mut ids = values.flat_map(|value| value.trim_matches(['"', '\'']).split(' '));
        match (ids.find_map(|id| self.known(id)), self) {
            (Some(command), _) => format!("sudo {command}"),
            (None, Self::IdMaps) => {
                "command -v newuidmap newgidmap  # install the package that has them".to_owned()
            }
            (None, Self::Modules) => {
                "ls /lib/modules/$(uname -r)  # install this kernel's other modules".to_owned()
            }
        }
    }

    fn known(self, id: &str) -> Option<&'static str> {
        Some(match (self, id) {
            (Self::IdMaps, "debian" | "ubuntu") => "apt-get install uidmap",
            (Self::IdMaps, "fedora" | "rhel") => "dnf install shadow-utils",
            (Self::IdMaps, "suse") => "zypper install shadow",
            (Self::IdMaps, "arch") => "pacman -S shadow",
            (Self::Modules, "ubuntu") => "apt-get install linux-modules-extra-$(uname -r)",
            (Self::Modules, "debian") => "apt-get install --reinstall linux-image-$(uname -r)",
            (Self::Modules, "fedora" | "rhel") => "dnf install kernel-modules-$(uname -r)",
            (Self::IdMaps | Self::Modules, _) => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Package::{IdMaps, Modules};

    #[test]
    fn the_advice_is_for_the_hosts_distribution() {
        for (package, release, expected) in [
            (Modules, "ID_LIKE=debian\nID=ubuntu", "sudo apt-get install linux-modules-extra"),
            (Modules, "VERSION_ID=13\nID=debian", "sudo apt-get install --reinstall"),
            (IdMaps, "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"", "sudo dnf install"),
            (IdMaps, "ID=nixos", "command -v newuidmap"),
            (Modules, "", "ls /lib/modules"),
        ] {
            let command = package.command_on(release);
            assert!(command.starts_with(expected), "{release}: {command}");
        }
    }
}
