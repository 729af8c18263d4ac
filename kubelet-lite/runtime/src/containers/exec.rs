//! Commands run in a running container (exec).

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::client::{ShimClient, ShimError};
use super::pod::{Pod, PodState};
use super::protocol::{EXEC_OUTPUT_LIMIT, Exec, Request};
use super::state::{Containers, blocking, failed};
use runtime_contract::{Error, ExecOutput};

const EXEC: &str = "exec";
const OUTPUT_LIMIT: u64 = EXEC_OUTPUT_LIMIT as u64;
/// Pause between two cuts of a running command's output.
const TRIM_INTERVAL: Duration = Duration::from_millis(100);
/// Exit code of a command that could not be executed, as in a shell.
const NOT_FOUND: i32 = 126;

impl Containers {
    pub(crate) async fn run_in_container(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<ExecOutput, Error> {
        let pod = self.find_container(id)?;
        let shim = pod.state().shim.clone();
        let shim = shim.ok_or_else(|| failed(EXEC)(format!("container {id} does not run")))?;
        let mut running = Running::new(pod.clone(), shim.clone(), id);
        let exec = running.exec;
        let request = Request::Exec(Exec {
            container: id.to_owned(),
            command: command.to_vec(),
            stdout: running.stdout.clone(),
            stderr: running.stderr.clone(),
            exec,
        });
        match shim.call(request).await {
            Ok(_) => {}
            Err(ShimError::NoProgram(reason)) => {
                let stderr = reason.into_bytes();
                return Ok(ExecOutput { exit_code: NOT_FOUND, stdout: vec![], stderr });
            }
            Err(error) => return Err(failed(EXEC)(error)),
        }
        let exited = |state: &mut PodState| state.execs.get(&exec).copied().flatten();
        let exit_code = tokio::select! {
            exit_code = pod.wait_for(timeout, exited) => exit_code,
            () = keep_trimmed([&running.stdout, &running.stderr]) => None,
        };
        let Some(exit_code) = exit_code else {
            let seconds = timeout.as_secs_f64();
            return Err(failed(EXEC)(format!("command {command:?} timed out after {seconds} s")));
        };
        running.exited = true;
        let (stdout, stderr) = (running.stdout.clone(), running.stderr.clone());
        blocking(EXEC, move || {
            Ok(ExecOutput { exit_code, stdout: read(&stdout)?, stderr: read(&stderr)? })
        })
        .await
    }
}

/// A command that was started. Dropping it kills the command unless it has exited: on a timeout, and
/// when the caller drops the future.
struct Running {
    pod: Arc<Pod>,
    shim: Arc<ShimClient>,
    exec: u64,
    stdout: PathBuf,
    stderr: PathBuf,
    exited: bool,
}

impl Running {
    fn new(pod: Arc<Pod>, shim: Arc<ShimClient>, container: &str) -> Self {
        let exec = pod.expect_exec();
        let directory = pod.directory.container(container).path().to_owned();
        let stdout = directory.join(format!("exec-{exec}.out"));
        let stderr = directory.join(format!("exec-{exec}.err"));
        Self { pod, shim, exec, stdout, stderr, exited: false }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.pod.state().execs.remove(&self.exec);
        for path in [&self.stdout, &self.stderr] {
            let _ = std::fs::remove_file(path);
        }
        if !self.exited {
            self.shim.tell(Request::KillExec { exec: self.exec });
        }
    }
}

/// Frees the disk of output beyond the limit, which shims of earlier versions let a command write. Never
/// ends.
async fn keep_trimmed(paths: [&Path; 2]) {
    loop {
        tokio::time::sleep(TRIM_INTERVAL).await;
        for path in paths {
            if tokio::fs::metadata(path).await.is_ok_and(|file| file.len() > OUTPUT_LIMIT)
                && let Ok(file) = tokio::fs::OpenOptions::new().write(true).open(path).await
            {
                let _ = file.set_len(OUTPUT_LIMIT).await; // The next round tries again.
            }
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    let mut bytes = vec![];
    let file = File::open(path).map_err(failed(EXEC))?;
    file.take(OUTPUT_LIMIT).read_to_end(&mut bytes).map_err(failed(EXEC))?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn output_beyond_the_limit_leaves_the_disk() {
        let directory = tempfile::tempdir().unwrap();
        let (short, long) = (directory.path().join("short"), directory.path().join("long"));
        std::fs::write(&short, "ok").unwrap();
        File::create(&long).unwrap().set_len(2 * OUTPUT_LIMIT).unwrap();
        let trimmed = async {
            while long.metadata().unwrap().len() != OUTPUT_LIMIT {
                tokio::time::sleep(TRIM_INTERVAL).await;
            }
        };
        tokio::select! {
            () = keep_trimmed([&short, &long]) => panic!("it never ends"),
            done = tokio::time::timeout(Duration::from_secs(60), trimmed) => done.unwrap(),
        }
        assert_eq!(read(&short).unwrap(), b"ok");
    }
}
