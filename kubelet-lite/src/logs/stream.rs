//! Streams a container's log, to its end or, when following, until the container has ended.

use std::io::SeekFrom;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt};
use tokio::sync::mpsc;

use super::filter::Filter;
use super::options::Options;
use super::tail;
use crate::runtime::host::rotation;
use crate::runtime::{Container, ContainerState, Runtime};

/// Chunks queued for the reader: a slow reader stops the reading of the file and uses no memory.
const QUEUE: usize = 4;
const CHUNK_BYTES: usize = 32 * 1024;
/// Poll interval of a followed file.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub type Chunks = mpsc::Receiver<std::io::Result<Bytes>>;

/// Starts to stream. The task ends at the end of the log, when the reader leaves, or, when following,
/// once the container has ended and its last line has been sent.
pub fn open(runtime: Arc<dyn Runtime>, container: Container, options: Options) -> Chunks {
    let (sender, receiver) = mpsc::channel(QUEUE);
    base::task::spawn(async move {
        let result = tokio::select! {
            result = stream(runtime, container, &options, &sender) => result,
            () = sender.closed() => Ok(()),
        };
        if let Err(error) = result {
            let _ = sender.send(Err(error)).await; // Fails only if the reader has gone.
        }
    });
    receiver
}

async fn stream(
    runtime: Arc<dyn Runtime>,
    container: Container,
    options: &Options,
    sender: &mpsc::Sender<std::io::Result<Bytes>>,
) -> std::io::Result<()> {
    if let Some(text) = runtime.log(&container) {
        return stream_text(&*runtime, &container, text, options, sender).await;
    }
    let Some(mut file) = open_file(&*runtime, &container, options.follow).await? else {
        return Ok(());
    };
    let mut filter = Filter::new(options);
    let size = file.metadata().await?.len();
    let from = match options.tail_lines {
        Some(lines) => tail::offset_within(&mut file, size, lines).await?,
        None => 0,
    };
    file.seek(SeekFrom::Start(from)).await?;
    // Lines that are written meanwhile would be more than were asked for.
    let mut file = file.take(if options.follow { u64::MAX } else { size - from });
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        // Checked before reading: all that it wrote until its end is then in the file.
        let running = options.follow && is_running(&*runtime, &container).await?;
        let next = match options.follow {
            true => rotation::successor(&container.log_path, file.get_ref()).await?,
            false => None,
        };
        loop {
            let read = file.read(&mut chunk).await?;
            if read == 0 {
                break;
            }
            send(sender, filter.feed(&chunk[..read])).await;
            if filter.is_full() {
                return Ok(());
            }
        }
        if let Some(next) = next {
            *file.get_mut() = next;
            continue;
        }
        if !running || filter.is_full() {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Streams a log that the runtime has in memory, and that is `text` at present.
async fn stream_text(
    runtime: &dyn Runtime,
    container: &Container,
    mut text: Bytes,
    options: &Options,
    sender: &mpsc::Sender<std::io::Result<Bytes>>,
) -> std::io::Result<()> {
    let mut filter = Filter::new(options);
    let from = match options.tail_lines {
        Some(lines) => tail::offset(&mut std::io::Cursor::new(text.clone()), lines).await?,
        None => 0,
    };
    let from = usize::try_from(from).unwrap_or(usize::MAX);
    send(sender, filter.feed(text.get(from..).unwrap_or_default())).await;
    let mut follows = options.follow;
    while follows && !filter.is_full() {
        // Checked before reading: all that it wrote until its end is then in the text.
        follows = is_running(runtime, container).await?;
        let next = runtime.log(container).unwrap_or_default();
        send(sender, filter.feed(next.strip_prefix(&text[..]).unwrap_or(&next[..]))).await;
        text = next;
        if follows {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// A container that has just started may not have its file yet.
async fn open_file(
    runtime: &dyn Runtime,
    container: &Container,
    wait: bool,
) -> std::io::Result<Option<File>> {
    loop {
        match File::open(&container.log_path).await {
            Ok(file) => return Ok(Some(file)),
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(error),
            Err(_) if wait && is_running(runtime, container).await? => {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Err(_) => return Ok(None),
        }
    }
}

async fn send(sender: &mpsc::Sender<std::io::Result<Bytes>>, bytes: Vec<u8>) {
    if !bytes.is_empty() {
        let _ = sender.send(Ok(bytes.into())).await; // Fails only if the reader has gone.
    }
}

async fn is_running(runtime: &dyn Runtime, container: &Container) -> std::io::Result<bool> {
    let (_, containers) = runtime.pod(&container.pod_uid).await.map_err(std::io::Error::other)?;
    let state = containers.iter().find(|known| known.id == container.id).map(|known| known.state);
    Ok(matches!(state, Some(ContainerState::Running | ContainerState::Created)))
}
