//! NFS volumes, mounted by the host's `mount`, whose helper resolves names and negotiates versions.

use std::net::Ipv6Addr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use objects::view::view;
use serde::Deserialize;
use tokio::process::Command;

use super::Fault;
use super::directory::is_mounted;
use crate::checkpoint::failed;

/// Directory of the mounts among a pod's volumes.
pub const PLUGIN: &str = "kubernetes.io~nfs";
/// The helper would try for minutes, during which the pod could not be deleted.
const TIMEOUT: Duration = Duration::from_secs(30);

#[view("core.v1.NFSVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Export {
    pub server: String,
    pub path: String,
    pub read_only: bool,
}

/// Idempotent.
pub async fn mount(export: &Export, options: Vec<String>, target: &Path) -> Result<(), Fault> {
    if is_mounted(target) {
        return Ok(());
    }
    let arguments = arguments(export, options).map_err(Fault::Refused)?;
    std::fs::create_dir_all(target).map_err(failed(target))?;
    let mut command = Command::new("mount");
    command.args(&arguments).arg(target).stdin(Stdio::null()).stdout(Stdio::null());
    base::oom::unprotect(command.as_std_mut());
    let child = command.stderr(Stdio::piped()).process_group(0).spawn();
    let child = child.map_err(|error| Fault::Refused(format!("cannot run mount: {error}")))?;
    let group = child.id().and_then(|id| rustix::process::Pid::from_raw(id.try_into().ok()?));
    let problem = match tokio::time::timeout(TIMEOUT, child.wait_with_output()).await {
        Ok(Ok(output)) if output.status.success() => return Ok(()),
        Ok(Ok(output)) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => {
            // The helper too, or it might mount into a directory that is being removed.
            let _ = group
                .map(|id| rustix::process::kill_process_group(id, rustix::process::Signal::KILL));
            format!("no answer from the server within {TIMEOUT:?}")
        }
    };
    let has_helper = Path::new("/sbin/mount.nfs").exists();
    let hint = if has_helper { "" } else { " (install nfs-common or nfs-utils on the node)" };
    Err(Fault::NotReady(format!("mount {} failed: {problem}{hint}", arguments.join(" "))))
}

fn arguments(export: &Export, mut options: Vec<String>) -> Result<Vec<String>, String> {
    let Export { server, path, read_only } = export;
    if server.starts_with(['-', '/']) {
        return Err(format!("nfs.server {server:?} is not a host name or address"));
    }
    options.extend(read_only.then(|| "ro".to_owned()));
    let mut arguments = vec!["-t".to_owned(), "nfs".to_owned()];
    if !options.is_empty() {
        arguments.extend(["-o".to_owned(), options.join(",")]);
    }
    arguments.push(match server.parse::<Ipv6Addr>() {
        Ok(_) => format!("[{server}]:{path}"),
        Err(_) => format!("{server}:{path}"),
    });
    Ok(arguments)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_never_an_option() {
        let line = |server: &str, read_only| {
            let export = Export { server: server.into(), path: "/d".into(), read_only };
            arguments(&export, vec!["hard".into()]).map(|words| words.join(" "))
        };
        assert_eq!(line("files", false), Ok("-t nfs -o hard files:/d".into()));
        assert_eq!(line("::1", true), Ok("-t nfs -o hard,ro [::1]:/d".into()));
        assert!(line("--bind", false).is_err());
    }
}
