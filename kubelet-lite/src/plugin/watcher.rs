//! The watch of the registration directory: one handshake for each socket, as long as that exists.

use std::collections::HashMap;
use std::fs::DirBuilder;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::io::AsyncReadExt;
use tokio_util::sync::CancellationToken;

use super::handshake;
use crate::checkpoint::{self, entries};
use crate::pod::shared::Shared;
use crate::runtime::Pipe;
use crate::static_pods::manifest::notifications;

/// Interval of reads on a host whose inotify instances are used up.
const FALLBACK_INTERVAL: Duration = Duration::from_secs(2);
const MAX_SOCKETS: usize = 256;

/// A restarted plug-in makes a new socket under the same path, often with the same inode.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Socket {
    path: PathBuf,
    created: (i64, i64),
}

/// Returns only if the directories cannot be made.
pub async fn run(shared: &Shared) {
    let directory = shared.layout.plugin_registry();
    // Manifests of drivers mount all three with `type: Directory`.
    for path in [&directory, &shared.layout.plugins(), &shared.layout.pods()] {
        if let Err(error) = DirBuilder::new().recursive(true).mode(0o755).create(path) {
            return tracing::warn!(path = %path.display(), %error, "plugins cannot register");
        }
    }
    let mut changes = notifications(&directory)
        .inspect_err(|error| tracing::info!(%error, "plugins are looked for at intervals"))
        .ok();
    let (mut known, mut handshakes) = (HashMap::<Socket, _>::new(), FuturesUnordered::new());
    loop {
        let present = sockets(&directory).unwrap_or_else(|error| {
            tracing::warn!(%error, "sockets of plugins not listed");
            known.keys().cloned().collect() // Registered drivers stay.
        });
        known.retain(|socket, _| present.contains(socket));
        for socket in present {
            known.entry(socket.clone()).or_insert_with(|| {
                let removed = CancellationToken::new();
                handshakes.push(handshake::run(shared, socket.path, removed.clone()));
                removed.drop_guard()
            });
        }
        tokio::select! {
            () = changed(changes.as_mut()) => {}
            Some(()) = handshakes.next() => {}
        }
    }
}

async fn changed(changes: Option<&mut Pipe>) {
    if let Some(changes) = changes
        && changes.read(&mut [0; 1024]).await.is_ok_and(|bytes| bytes > 0)
    {
        return;
    }
    tokio::time::sleep(FALLBACK_INTERVAL).await;
}

fn sockets(directory: &Path) -> Result<Vec<Socket>, checkpoint::Error> {
    let socket = |path: PathBuf| {
        let file = path.metadata().ok().filter(|file| file.file_type().is_socket())?;
        let is_hidden = path.file_name()?.as_encoded_bytes().starts_with(b".");
        (!is_hidden).then(|| Socket { path, created: (file.mtime(), file.mtime_nsec()) })
    };
    let mut found: Vec<Socket> = entries(directory)?.into_iter().filter_map(socket).collect();
    if found.len() > MAX_SOCKETS {
        tracing::warn!(path = %directory.display(), "sockets over the limit of {MAX_SOCKETS} plugins are ignored");
        found.truncate(MAX_SOCKETS);
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plug_ins_past_the_limit_are_not_found() {
        let directory = tempfile::tempdir().unwrap();
        for number in 0..257 {
            std::os::unix::net::UnixListener::bind(directory.path().join(number.to_string()))
                .unwrap();
        }
        assert_eq!(sockets(directory.path()).unwrap().len(), 256);
    }
}
