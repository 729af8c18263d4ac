//! The renewal of a unit that an earlier release has written, and the way back.
//!
//! A unit is renewed only if it is, byte for byte, what that release writes for its command. A rollback needs the old
//! text, because systemd would wait for ever for an earlier release to report that it is ready.

use std::fs;
use std::path::Path;

use anyhow::Context;
use local::files::{self, cannot};
use local::service::unit::{MARK, Service, mount};

use super::unit;

/// Rewrites an earlier release's unit, after it has copied it to `saved`. False if the unit is any other.
pub fn renew(service: &Service, data_dir: &Path, saved: &Path) -> anyhow::Result<bool> {
    let Some(old) = read(&service.unit_file())? else { return Ok(false) };
    let Some(new) = renewed(service, data_dir, &old) else { return Ok(false) };
    files::write(saved, files::PRIVATE, old.as_bytes())?;
    files::write(&service.unit_file(), base::file::PUBLIC, new.as_bytes())?;
    Ok(true)
}

/// Brings back the unit in `saved`. False if there is none, or if the unit has been edited since its renewal.
pub fn undo(service: &Service, data_dir: &Path, saved: &Path) -> anyhow::Result<bool> {
    let Some(old) = read(saved)? else { return Ok(false) };
    let Some(current) = read(&service.unit_file())? else { return Ok(false) };
    // The first case is a repeated rollback, which may not have reloaded systemd yet.
    if current != old && Some(current) != renewed(service, data_dir, &old) {
        return Ok(false);
    }
    files::write(&service.unit_file(), base::file::PUBLIC, old.as_bytes())?;
    Ok(true)
}

fn read(path: &Path) -> anyhow::Result<Option<String>> {
    files::optional(fs::read_to_string(path)).with_context(cannot("read", path))
}

/// This release's unit with the command of `old`.
fn renewed(service: &Service, data_dir: &Path, old: &str) -> Option<String> {
    let command = old.lines().find_map(|line| line.strip_prefix("ExecStart="))?;
    let mount = mount(data_dir);
    let explained =
        format!("# Without its disk, the service would begin anew on the one below.\n{mount}");
    let is_unedited =
        ["", &explained].iter().any(|mounts| old == earlier(&service.role, command, mounts));
    is_unedited.then(|| unit::text(service, command, &mount, ""))
}

/// The unit of a server, an agent or `up` before services notified systemd.
fn earlier(role: &str, command: &str, mounts: &str) -> String {
    format!(
        "{MARK}
[Unit]
Description=Coracle {role}
Wants=network-online.target
After=network-online.target
{mounts}StartLimitIntervalSec=0

[Service]
Type=exec
EnvironmentFile=-/etc/coracle/{role}.env
ExecStart={command}
Restart=on-failure
RestartSec=5
# Wrong usage does not pass by itself.
RestartPreventExitStatus=2
# Pods outlive a restart, and have cgroups of their own.
KillMode=process
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576
TimeoutStopSec=180

[Install]
WantedBy=multi-user.target
"
    )
}

#[cfg(test)]
mod tests {
    use super::super::job::Job;
    use super::*;

    const COMMAND: &str = "/bin/coracle server --data-dir=/srv/a";

    #[test]
    fn only_an_unedited_unit_is_renewed() {
        let (service, data_dir) = (Service::of_system("server"), Path::new("/srv/a"));
        let job = Job {
            record: None,
            line: "server --data-dir=/srv/a".into(),
            token: None,
            data_dir: data_dir.into(),
            repository: None,
            environment: Vec::new(),
        };
        let installed = unit::render(&service, "/bin/coracle".as_ref(), &job);
        let old = earlier("server", COMMAND, "");
        let mounts = "# Without its disk, the service would begin anew on the one below.\nRequiresMountsFor=/srv/a\n";
        for (text, is_renewed) in [
            (old.clone(), true),
            (earlier("server", COMMAND, mounts), true),
            (earlier("server", COMMAND, &mounts.replace("/srv/a", "/srv/a /srv/b")), false),
            (earlier("server", &format!("{COMMAND} \\\n  --ingress"), ""), false),
            (earlier("agent", COMMAND, ""), false),
            (old.replace("RestartSec=5", "RestartSec=50"), false),
            (format!("{old}# Mine.\n"), false),
            (installed.clone(), false),
        ] {
            let expected = is_renewed.then(|| installed.clone());
            assert_eq!(renewed(&service, data_dir, &text), expected, "{text}");
        }
    }

    #[test]
    fn a_rollback_brings_the_old_unit_back_unless_the_new_one_was_edited() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let (service, data_dir) =
            (Service::of_system("server").under(root.path()), "/srv/a".as_ref());
        let (file, saved) = (service.unit_file(), root.path().join("saved"));
        let old = earlier("server", COMMAND, "");
        fs::create_dir_all(files::parent(&file))?;
        fs::write(&file, &old)?;
        assert!(!undo(&service, data_dir, &saved)?);

        assert!(renew(&service, data_dir, &saved)? && service.lack().is_none());
        assert!(!renew(&service, data_dir, &saved)?);
        assert!(undo(&service, data_dir, &saved)? && undo(&service, data_dir, &saved)?);
        assert_eq!(fs::read_to_string(&file)?, old);

        assert!(renew(&service, data_dir, &saved)?);
        let edited = fs::read_to_string(&file)?.replace("RestartSec=5", "RestartSec=50");
        fs::write(&file, &edited)?;
        assert!(!undo(&service, data_dir, &saved)?);
        assert_eq!(fs::read_to_string(&file)?, edited);
        Ok(())
    }
}
