//! Calls of the programs that hand out credentials.

use std::io;
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

/// Upstream's limit for a credential provider.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Far more than any token has.
const MAX_OUTPUT_BYTES: u64 = 1 << 20;
/// Enough for the reason of a failure.
const MAX_LOGGED_BYTES: usize = 1024;

/// Runs a program to its end, with `input` as its standard input.
pub(super) async fn run(mut command: Command, input: &[u8]) -> Result<Output, String> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    match tokio::time::timeout(TIMEOUT, exchange(command, input)).await {
        Ok(output) => output.map_err(|error| format!("cannot be run: {error}")),
        Err(_) => Err(format!("gave no answer within {} s", TIMEOUT.as_secs())),
    }
}

async fn exchange(mut command: Command, input: &[u8]) -> io::Result<Output> {
    base::oom::unprotect(command.as_std_mut());
    let mut child = command.spawn()?;
    let stdin = child.stdin.take();
    let write = async move {
        if let Some(mut stdin) = stdin {
            let _ = stdin.write_all(input).await; // It may answer without reading.
        }
    };
    let ((), stdout, stderr) =
        tokio::join!(write, read(child.stdout.take()), read(child.stderr.take()));
    Ok(Output { status: child.wait().await?, stdout: stdout?, stderr: stderr? })
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![];
    if let Some(pipe) = pipe {
        pipe.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}

/// The fault of a program that has failed. Its message goes to the log alone: the fault becomes an
/// event of any pod.
pub(super) fn failure(program: &str, output: &Output) -> String {
    let Some(message) = message(output) else {
        return format!("failed with {}; run it on the node to see its output", output.status);
    };
    tracing::warn!("{program}: {message}");
    format!("failed with {}; the node's log has its message", output.status)
}

/// The beginning of standard error. Standard output is where credentials are written, so it is never logged.
fn message(output: &Output) -> Option<String> {
    let text = output.stderr.trim_ascii();
    let text = &text[..text.len().min(MAX_LOGGED_BYTES)];
    (!text.is_empty()).then(|| String::from_utf8_lossy(text).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_beginning_of_standard_error_is_logged() {
        let long = "e".repeat(MAX_LOGGED_BYTES + 1);
        for (stderr, expected) in [("\n", None), ("no\n", Some("no")), (&long, Some(&long[1..]))] {
            let (stdout, stderr) = (b"secret".to_vec(), stderr.into());
            let output = Output { status: std::process::ExitStatus::default(), stdout, stderr };
            assert_eq!(message(&output).as_deref(), expected);
        }
    }
}
