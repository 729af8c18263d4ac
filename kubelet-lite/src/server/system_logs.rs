//! `/logs/`: the files of the host's log directory, and lists of its directories.
//!
//! Log shippers mount that directory, and may be able to write it. A link is followed only if it ends inside.

use std::fs::File;
use std::io;
use std::path::Path;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use base::order::Order;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use rustix::fs::{CWD, OFlags};
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use super::{Nodes, Refusal};
use crate::checkpoint::blocking;
use crate::runtime::host::kernel::{Within, look, look_within};
use crate::runtime::host::untrusted::path_of;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');

enum Found {
    /// With its present length.
    File(File, u64),
    /// Sorted names, those of directories with a slash.
    Directory(Vec<String>),
}

pub(super) async fn serve(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, Refusal> {
    let node = nodes.addressed(&headers)?;
    let root = node.provider.disk(&node.layout).and(node.policy.system_logs.clone());
    let root = root.ok_or_else(|| {
        let message = "/logs needs real containers and --enable-system-log-handler";
        (StatusCode::METHOD_NOT_ALLOWED, message.to_owned())
    })?;
    if uri.query().unwrap_or_default().split('&').any(|pair| pair.starts_with("query=")) {
        let message = "queries of the journal are not supported: ask for a file, as /logs/syslog";
        return Err((StatusCode::NOT_IMPLEMENTED, message.to_owned()));
    }
    let wanted = uri.path().strip_prefix("/logs").unwrap_or_default();
    let wanted = percent_decode_str(wanted).decode_utf8_lossy().into_owned();
    let found = blocking(move || open(&root, wanted.trim_start_matches('/'))).await;
    // One answer for all failures: it must not tell which files exist outside.
    let not_found = |error| {
        tracing::info!(%error, path = uri.path(), "a file of the host's logs is not served");
        (StatusCode::NOT_FOUND, "404 page not found\n".to_owned())
    };
    Ok(match found.map_err(not_found)? {
        Found::File(file, length) => {
            let content = ReaderStream::new(tokio::fs::File::from_std(file).take(length));
            let headers = [
                (header::CONTENT_TYPE, "text/plain; charset=utf-8"),
                (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            ];
            (headers, Body::from_stream(content)).into_response()
        }
        Found::Directory(names) => match uri.path().rsplit('/').next().unwrap_or_default() {
            "" => Html(listing(&names)).into_response(),
            // The links of a list are relative.
            last => Redirect::temporary(&format!("./{last}/")).into_response(),
        },
    })
}

/// Opens a regular file or lists a directory whose real path lies in `root`. Blocking.
fn open(root: &Path, relative: &str) -> io::Result<Found> {
    let root = root.canonicalize()?;
    let real = root.join(relative).canonicalize()?;
    let inside = Path::new(".").join(real.strip_prefix(&root).map_err(io::Error::other)?);
    // The real path has no link, unless one was made just now.
    let root = look(CWD, &root, OFlags::empty())?;
    let found = look_within(&root, &inside, OFlags::empty(), Within::DirectoryWithoutLinks)?;
    let metadata = found.metadata()?;
    if metadata.is_file() {
        return Ok(Found::File(File::open(path_of(&found))?, metadata.len()));
    }
    let mut names = Vec::new();
    for entry in std::fs::read_dir(path_of(&found))? {
        let entry = entry?;
        let slash = if entry.file_type().is_ok_and(|kind| kind.is_dir()) { "/" } else { "" };
        names.push(format!("{}{slash}", entry.file_name().to_string_lossy()));
    }
    names.order();
    Ok(Found::Directory(names))
}

/// In the form of Go's file server, which scripts parse.
fn listing(names: &[String]) -> String {
    let line = |name: &String| {
        let text = name.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        format!("<a href=\"{}\">{text}</a>\n", utf8_percent_encode(name, ESCAPED))
    };
    format!("<!doctype html>\n<pre>\n{}</pre>\n", names.iter().map(line).collect::<String>())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use rustix::fs::{FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn only_files_and_directories_inside_are_served() {
        let scene = tempfile::tempdir().unwrap();
        let (root, marker) = (scene.path().join("log"), scene.path().join("marker"));
        fs::create_dir_all(root.join("pods")).unwrap();
        fs::write(root.join("pods/0.log"), "four").unwrap();
        fs::write(&marker, "outside").unwrap();
        symlink(root.join("pods/0.log"), root.join("<inner>")).unwrap();
        symlink(&marker, root.join("outer")).unwrap();
        symlink("..", root.join("up")).unwrap();
        mknodat(CWD, root.join("pipe"), FileType::Fifo, Mode::RUSR, 0).unwrap();
        for name in ["pods/0.log", "<inner>"] {
            assert!(matches!(open(&root, name), Ok(Found::File(_, 4))), "{name}");
        }
        for name in ["outer", "up", "up/marker", "../marker", marker.to_str().unwrap(), "pipe"] {
            assert!(open(&root, name).is_err(), "{name}");
        }
        let Ok(Found::Directory(names)) = open(&root, "") else { panic!("no list") };
        assert_eq!(names, ["<inner>", "outer", "pipe", "pods/", "up"]);
        assert!(listing(&names).contains("<a href=\"%3Cinner%3E\">&lt;inner&gt;</a>\n"));
    }
}
