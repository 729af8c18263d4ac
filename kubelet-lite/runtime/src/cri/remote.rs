//! Processes and connections behind the streaming server of a CRI runtime.
//!
//! They look like local ones, so clients have every protocol of the kubelet, whatever the runtime's age.

use std::io;

use serde_json::{Value, json};
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::watch;

use super::spdy_client::{self, Receiver, Sender};
use runtime_contract::spdy::{CHUNK_BYTES, malformed};
use runtime_contract::{Error, Pipe, Process, Resize, Stdio};

// Ids of streams.
const ERROR: u32 = 1;
const DATA: u32 = 3;
const STDIN: u32 = 3;
const STDOUT: u32 = 5;
const STDERR: u32 = 7;
const RESIZE: u32 = 9;

const MAX_STATUS_BYTES: usize = 64 * 1024;

/// The bytes move while the exit is awaited.
pub async fn process(url: &str, stdio: Stdio) -> io::Result<Process> {
    let all = [
        (ERROR, "error", true),
        (STDIN, "stdin", stdio.stdin),
        (STDOUT, "stdout", stdio.stdout),
        (STDERR, "stderr", stdio.stderr),
        (RESIZE, "resize", stdio.tty),
    ];
    let wanted = all.into_iter().filter(|(.., is_wanted)| *is_wanted);
    let streams: Vec<_> = wanted.map(|(id, kind, _)| (id, vec![("streamtype", kind)])).collect();
    let (sender, receiver) = spdy_client::open(url, "v4.channel.k8s.io", &streams).await?;
    let (input, stdin) = stdio.stdin.then(pipe).transpose()?.unzip();
    let ((stdout, output), (stderr, errors)) = (pipe()?, pipe()?);
    let (size, sizes) = watch::channel(Value::Null);
    let resize: Resize =
        Box::new(move |width, height| _ = size.send(json!({"Width": width, "Height": height})));
    let exit = Box::pin(async move {
        let mut receiving = std::pin::pin!(receive(receiver, output, errors));
        let code = tokio::select! {
            code = &mut receiving => code,
            () = send(&sender, input, sizes) => receiving.await,
        };
        code.map_err(|error| Error::Failed {
            operation: "container runtime",
            reason: error.to_string(),
        })
    });
    // The runtime ends an attach by itself.
    Ok(Process {
        stdin,
        shares_stdin: false,
        stdout: Some(stdout),
        stderr: Some(stderr),
        resize: Some(resize),
        exit,
    })
}

fn pipe() -> io::Result<(Pipe, Pipe)> {
    let (reader, writer) = io::pipe()?;
    Ok((Pipe::new(reader.into())?, Pipe::new(writer.into())?))
}

async fn send(sender: &Sender, input: Option<Pipe>, mut sizes: watch::Receiver<Value>) {
    let input = async {
        if let Some(mut input) = input {
            sender.copy(STDIN, &mut input).await;
        }
    };
    let sizes = async {
        while sizes.changed().await.is_ok() {
            let size = sizes.borrow_and_update().to_string();
            let _ = sender.send(RESIZE, size.as_bytes()).await; // The receiver reports a loss.
        }
    };
    tokio::join!(input, sizes);
}

/// The Status comes after all output.
async fn receive(mut receiver: Receiver, mut stdout: Pipe, mut stderr: Pipe) -> io::Result<i32> {
    let mut status = Vec::new();
    while status.len() < MAX_STATUS_BYTES {
        let chunk = receiver.chunk().await?;
        match chunk.stream {
            STDOUT => stdout.write_all(&chunk.bytes).await?,
            STDERR => stderr.write_all(&chunk.bytes).await?,
            ERROR => status.extend(chunk.bytes),
            _ => {}
        }
        if let Ok(status) = serde_json::from_slice(&status) {
            return exit_code(&status);
        }
    }
    Err(malformed("Status"))
}

fn exit_code(status: &Value) -> io::Result<i32> {
    if status["status"] == "Success" {
        return Ok(0);
    }
    let cause = Some(&status["details"]["causes"][0]).filter(|cause| cause["reason"] == "ExitCode");
    let message = status["message"].as_str().unwrap_or("failed without a message");
    let code = cause.and_then(|cause| cause["message"].as_str()?.parse().ok());
    code.ok_or_else(|| io::Error::other(message.trim_start_matches("Internal error occurred: ")))
}

/// The server does not confirm a connection, so one that is refused ends at once, and is logged.
pub async fn connection(url: &str, port: u16) -> io::Result<DuplexStream> {
    let number = port.to_string();
    let streams = [(ERROR, "error"), (DATA, "data")]
        .map(|(id, kind)| (id, vec![("streamtype", kind), ("port", &*number), ("requestid", "0")]));
    let (sender, receiver) = spdy_client::open(url, "portforward.k8s.io", &streams).await?;
    let (near, far) = tokio::io::duplex(CHUNK_BYTES);
    // Ends with the server's side, which follows the end of the input.
    base::task::spawn(async move {
        let (mut input, output) = tokio::io::split(far);
        let mut receiving = std::pin::pin!(forward(receiver, output));
        tokio::select! {
            _ = &mut receiving => {}
            () = sender.copy(DATA, &mut input) => drop(receiving.await),
        }
    });
    Ok(near)
}

async fn forward(
    mut receiver: Receiver,
    mut output: tokio::io::WriteHalf<DuplexStream>,
) -> io::Result<()> {
    loop {
        let chunk = receiver.chunk().await?;
        if chunk.stream == DATA {
            output.write_all(&chunk.bytes).await?;
            if chunk.is_last {
                return Ok(());
            }
        } else if !chunk.bytes.is_empty() {
            tracing::warn!(error = ?String::from_utf8_lossy(&chunk.bytes), "port forwarding");
        }
    }
}
