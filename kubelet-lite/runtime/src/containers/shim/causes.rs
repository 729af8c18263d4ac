//! The causes of libcontainer's failures.
//!
//! Its forks send back errors such as "failed to prepare rootfs", which often lack the path. That is in the
//! events that they log, so these go to a pipe that the forks inherit.
//! That log is no stable interface, so a test checks real failures.

use std::fmt::Debug;
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;

use base::error::chain;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use serde::{Deserialize, Serialize};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// Stands before the message of a fork in libcontainer's error.
const OF_FORK: &str = "exec process failed with error ";
/// Beginnings of events that only pass an error on.
const RELAYS: [&str; 3] = ["failed to initialize", "failed to run", "failed to wait"];
/// Beginning of the debug event with the arguments of each hook. Another has its variables, and is not used.
const HOOK_START: &str = "run_hooks arg0: ";
const LAST_ERRNO: i32 = 133;

/// Runs a call of libcontainer for a process with this working directory.
pub(super) fn explained<T, E: std::error::Error + 'static>(
    working_directory: &Path,
    call: impl FnOnce() -> Result<T, E>,
) -> Result<T, String> {
    let (reader, writer) = nix::unistd::pipe2(OFlag::O_CLOEXEC | OFlag::O_NONBLOCK)
        .map_err(|errno| format!("create a pipe: {errno}"))?;
    tracing::subscriber::with_default(Recorder(writer.into()), call).map_err(|error| {
        let mut bytes = vec![];
        // Ends with an error while a fork has the pipe open, whose events are read all the same.
        let _ = File::from(reader).read_to_end(&mut bytes);
        let notes = serde_json::Deserializer::from_slice(&bytes).into_iter::<Note>();
        let notes: Vec<Note> = notes.map_while(Result::ok).collect();
        describe(&chain(&error), &notes, working_directory)
    })
}

/// An event: its message with its fields, and the error that it carries.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Note {
    text: String,
    cause: String,
}

/// The error, the steps that have failed from the outermost to the innermost, and the errno.
fn describe(error: &str, notes: &[Note], working_directory: &Path) -> String {
    let mut text = error.rsplit(OF_FORK).next().unwrap_or(error).to_owned();
    let (hooks, notes): (Vec<_>, Vec<_>) =
        notes.iter().partition(|note| note.text.starts_with("run_hooks"));
    let words = hooks.iter().rev().find_map(|note| note.text.strip_prefix(HOOK_START));
    if let Some((words, failure)) =
        words.zip(notes.iter().find(|note| note.text.contains(" hooks")))
    {
        return format!("hook {words}: {}", hook_cause(failure));
    }
    let own = notes.iter().filter(|note| !RELAYS.iter().any(|relay| note.text.starts_with(relay)));
    let steps = own.clone().rev().map(|note| step(&note.text, working_directory));
    let mut causes = own.map(|note| &note.cause).filter(|cause| !cause.is_empty());
    let texts = causes.clone().chain(notes.iter().map(|note| &note.text));
    let found = texts.map(String::as_str).find_map(errno);
    let cause = found.map(|errno| errno.to_string()).or_else(|| causes.next().cloned());
    for part in steps.chain(cause) {
        if !text.contains(&part) {
            text = format!("{text}: {part}");
        }
    }
    text
}

fn hook_cause(failure: &Note) -> String {
    let Note { text, cause } = failure;
    match (cause.strip_prefix("NonZeroExitCode("), errno(cause)) {
        (Some(code), _) => format!("exit code {}", code.trim_end_matches(')')),
        (None, Some(errno)) => errno.to_string(),
        (None, None) if cause.is_empty() => text.clone(),
        (None, None) => cause.to_lowercase(),
    }
}

fn step(text: &str, working_directory: &Path) -> String {
    match text.split_once("Mount { destination: ").and_then(|(_, rest)| rest.split_once(", typ:")) {
        Some((destination, _)) => format!("mount at {destination}"),
        None if text.contains("chdir") || text.ends_with("cwd") => {
            format!("working directory {working_directory:?}")
        }
        None => text.to_owned(),
    }
}

/// Finds `ENOENT`, `code: 2` or `os error 2`.
fn errno(text: &str) -> Option<Errno> {
    let numbered = ["code: ", "os error "].iter().find_map(|mark| {
        let (_, rest) = text.split_once(mark)?;
        rest.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok()
    });
    numbered.map(Errno::from_raw).or_else(|| {
        let words: Vec<&str> = text.split(|sign: char| !sign.is_ascii_alphanumeric()).collect();
        let mut all = (1..=LAST_ERRNO).map(Errno::from_raw);
        all.find(|errno| words.contains(&format!("{errno:?}").as_str()))
    })
}

impl Visit for Note {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "message" => self.text.insert_str(0, &format!("{value:?}")),
            "e" | "err" | "error" => self.cause = format!("{value:?}"),
            name => self.text += &format!(" {name}={value:?}"),
        }
    }
}

struct Recorder(File);

impl Subscriber for Recorder {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event()
            && (*metadata.level() == Level::ERROR || metadata.target() == "libcontainer::hooks")
    }

    fn event(&self, event: &Event<'_>) {
        let mut note = Note::default();
        event.record(&mut note);
        // A full pipe has the first events, which tell the most.
        let _ = (&self.0).write_all(&serde_json::to_vec(&note).expect("strings always encode"));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_errno_is_found_in_each_form() {
        for (text, expected) in [
            ("Mount(Syscall(Nix(ENOTDIR)))", Some(Errno::ENOTDIR)),
            ("Io(Os { code: 30, kind: ReadOnlyFilesystem })", Some(Errno::EROFS)),
            ("Invalid argument (os error 22)", Some(Errno::EINVAL)),
            ("OPENED", None),
        ] {
            assert_eq!(errno(text), expected, "{text}");
        }
    }

    #[test]
    fn a_failure_has_its_steps_and_its_errno() {
        let mount = r#"failed to mount Mount { destination: "/a b", typ: None }: syscall"#;
        let notes = [
            (mount, ""),
            ("failed to prepare rootfs", "Mount(Syscall(Nix(EPERM)))"),
            ("failed to initialize container process: failed to prepare rootfs", ""),
        ];
        let notes = notes.map(|(text, cause)| Note { text: text.into(), cause: cause.into() });
        let error = format!("failed to create container: {OF_FORK}failed to prepare rootfs");
        assert_eq!(
            describe(&error, &notes, Path::new("/")),
            "failed to prepare rootfs: mount at \"/a b\": EPERM: Operation not permitted"
        );
    }
}
