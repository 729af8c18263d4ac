//! OpenRC's runlevels, which start a former service again at the next boot.

use super::distribution::Root;

/// The runlevels that have `service`, in order.
pub fn runlevels(root: &Root, service: &str) -> Vec<String> {
    let directory = root.at("/etc/runlevels");
    // A directory that cannot be listed may still show the runlevel that installers use.
    let mut levels = local::files::names(&directory).unwrap_or_else(|_| vec!["default".to_owned()]);
    // The links are absolute, so they lead nowhere below another root.
    levels.retain(|level| directory.join(level).join(service).symlink_metadata().is_ok());
    levels.sort();
    levels
}

/// The commands that stop the services and take them out of their runlevels.
pub fn stop_commands(root: &Root, services: &[String]) -> String {
    let mut commands = Vec::new();
    for service in services {
        commands.push(format!("rc-service {service} stop"));
        for level in runlevels(root, service) {
            commands.push(format!("rc-update del {service} {level}"));
        }
    }
    commands.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_leaves_the_runlevels_that_have_it() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        assert!(runlevels(&root, "k3s").is_empty());
        std::fs::create_dir_all(root.at("/etc/runlevels/default"))?;
        std::fs::create_dir_all(root.at("/etc/runlevels/boot"))?;
        std::os::unix::fs::symlink("/etc/init.d/k3s", root.at("/etc/runlevels/boot/k3s"))?;
        assert_eq!(
            stop_commands(&root, &["k3s".to_owned(), "k3s-agent".to_owned()]),
            "rc-service k3s stop; rc-update del k3s boot; rc-service k3s-agent stop"
        );
        Ok(())
    }
}
