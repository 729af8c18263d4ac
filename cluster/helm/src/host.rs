//! Runs of the helm that is installed on the server.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Output, Stdio};
use std::{fmt, io};

use anyhow::{Context, ensure};
use local::files;
use tokio::process::Command;
use tokio::sync::oneshot;

use super::plan::{IsHelm3, Plan};

/// Beside those of proxies, the variables that helm gets.
const VARIABLES: [&str; 3] = ["PATH", "SSL_CERT_DIR", "SSL_CERT_FILE"];
const MAX_MESSAGE_CHARS: usize = 2000;

/// A signal has ended helm, as for lack of memory, so its revision is still pending.
#[derive(Debug)]
pub struct Killed(ExitStatus);

impl fmt::Display for Killed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "helm was ended by {}", self.0)
    }
}

impl std::error::Error for Killed {}

pub fn find() -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path)
        .map(|directory| directory.join("helm"))
        .find(|file| file.is_absolute() && file.is_file())
}

/// Helm sees none of the user's repositories, plug-ins and logins.
pub async fn run(helm: &Path, kubeconfig: &Path, plan: &Plan) -> anyhow::Result<()> {
    let home = files::scratch()?;
    for (name, content) in &plan.files {
        std::fs::write(home.path().join(name), content)?;
    }
    for words in plan.runs() {
        let mut variables = Vec::from_iter(std::env::vars_os());
        variables.retain(|(name, _)| {
            let name = name.to_string_lossy().to_uppercase();
            name.ends_with("_PROXY") || VARIABLES.contains(&name.as_str())
        });
        let mut command = Command::new(helm);
        command
            .args(words)
            .env_clear()
            .envs(variables)
            .env("HOME", home.path())
            .env("HELM_KUBEASUSER", super::USER)
            .env("HELM_KUBEASGROUPS", super::USER_GROUPS.join(","))
            .env("KUBECONFIG", kubeconfig);
        command
            .current_dir(home.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        let ended = tied_output(command).await.with_context(files::cannot("run", helm))?;
        if ended.status.code().is_none() {
            return Err(Killed(ended.status).into());
        }
        let told = String::from_utf8_lossy(&ended.stderr);
        IsHelm3::check(&told)?;
        let error = told.rfind("Error: ").map_or(&*told, |at| &told[at..]);
        ensure!(
            ended.status.success(),
            "helm: {}",
            base::text::cut(error.trim(), MAX_MESSAGE_CHARS)
        );
    }
    Ok(())
}

/// Runs a helm that does not outlive a crash of the server, after which a new one writes the same revision.
///
/// The kernel ties a child to the thread that has started it, and tokio's threads come and go. So one is held meanwhile.
async fn tied_output(mut command: Command) -> io::Result<Output> {
    local::process::tie(command.as_std_mut());
    let (started, child) = oneshot::channel();
    let (_hold, released) = oneshot::channel::<()>();
    let _parent = base::task::spawn_blocking(move || {
        started.send(command.spawn()).is_ok().then(|| released.blocking_recv())
    });
    child.await.map_err(io::Error::other)??.wait_with_output().await
}
