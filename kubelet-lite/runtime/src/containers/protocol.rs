//! Protocol between the runtime and a pod's shim: JSON frames, each after its length in four bytes.
//!
//! Requests are answered in order. Between replies the shim sends the exits of processes as they
//! happen, to every client. An exit event may be lost with its client: the status files hold the same
//! for the next one.
//!
//! Names in the frames are kept as they are: a shim outlives an upgrade of the runtime.

use std::path::PathBuf;

use runtime_contract::host::rotation::LogLimits;
use serde::{Deserialize, Serialize};

/// Version of the shim, recorded with each sandbox. A shim hangs up on a request that it does not know.
pub(crate) const SHIM_VERSION: u32 = 5;
/// First version with seccomp, which does not leave capabilities to libcontainer.
pub(crate) const CONFINING_SHIM: u32 = 1;
/// First version with [`Request::Spawn`] and [`Request::Attach`].
pub(crate) const STREAMING_SHIM: u32 = 2;
/// First version that reads `launch.json` and allows single devices.
pub(crate) const STAGING_SHIM: u32 = 3;
/// First version that mounts a volume inside another one on the stage, without following links.
pub(crate) const NESTING_SHIM: u32 = 4;
/// First version that calls `poststop` hooks.
pub(crate) const HOOKING_SHIM: u32 = 5;
/// Longest frame, in bytes. A list of a hundred containers takes a twentieth of it.
pub(crate) const FRAME_LIMIT: usize = 1 << 20;
/// Longest output of [`Request::Exec`] that is kept, in bytes for each stream; the rest is dropped.
pub(crate) const EXEC_OUTPUT_LIMIT: usize = 16 << 20;
/// Beginning of the message of [`Failure::NoProgram`].
pub(crate) const NO_PROGRAM: &str = "exec: ";
const LENGTH_BYTES: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Frame {
    Request {
        id: u64,
        request: Request,
    },
    Reply {
        id: u64,
        reply: Reply,
    },
    #[serde(rename = "End")]
    Exit(ExitEvent),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Creates and starts the process that holds the pod's namespaces.
    StartPause(StartPause),
    Start(StartContainer),
    /// Sends a signal to a container's first process.
    Signal {
        container: String,
        signal: i32,
    },
    List,
    /// Runs a command in a container and answers with [`Reply::Done`]; its exit is an event.
    Exec(Exec),
    /// Kills such a command.
    KillExec {
        exec: u64,
    },
    /// Runs a command with pipes or a terminal and answers with [`Reply::Opened`]; its exit is an event.
    Spawn(Spawn),
    /// Answers with [`Reply::Opened`]: a copy of the container's output from now on, and its input.
    Attach {
        container: String,
        input: Input,
    },
    /// Kills everything in the pod, then ends the shim.
    Quit,
}

impl Request {
    /// The request that kills what this one starts in a container, if it starts anything.
    pub(crate) fn undo(&self) -> Option<Self> {
        match self {
            Self::Start(start) => Some(Self::Signal {
                container: start.container.clone(),
                signal: nix::libc::SIGKILL,
            }),
            Self::Exec(Exec { exec, .. }) | Self::Spawn(Spawn { exec, .. }) => {
                Some(Self::KillExec { exec: *exec })
            }
            // A pod whose pause process does not start is ended as a whole.
            Self::StartPause(_)
            | Self::Signal { .. }
            | Self::List
            | Self::KillExec { .. }
            | Self::Attach { .. }
            | Self::Quit => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartPause {
    /// Directory with `config.json`.
    pub bundle: PathBuf,
    pub oom_score_adj: Option<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartContainer {
    pub container: String,
    /// Directory with `config.json`; the status is kept there too.
    pub bundle: PathBuf,
    pub log_path: PathBuf,
    /// The shim of an earlier release skips this field, and keeps the default.
    #[serde(default)]
    pub log_limits: LogLimits,
    pub tty: bool,
    /// True if standard input stays open.
    pub stdin: bool,
    pub oom_score_adj: Option<i32>,
    /// Path of the container's cgroup below each hierarchy's root.
    pub cgroup: String,
    /// True if the PID namespace is not the container's own: processes may then outlive the first.
    pub shares_pids: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Exec {
    pub container: String,
    pub command: Vec<String>,
    /// Files for the command's output.
    pub stdout: PathBuf,
    pub stderr: PathBuf,
    /// Id of the command in [`ExitEvent::Exec`].
    pub exec: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reply {
    Done,
    Started {
        pid: i32,
    },
    Listed {
        pause: Option<i32>,
        containers: Vec<Status>,
    },
    Failed {
        reason: Failure,
    },
    /// A file descriptor for each of the streams comes with the frame.
    Opened {
        streams: Vec<StreamKind>,
    },
}

/// The cause of a failed request, with its message.
///
/// A frame has only the message, in which [`NO_PROGRAM`] marks the first variant. Shims of all versions and runc
/// write that form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) enum Failure {
    /// The command is missing in the container, or is not a program.
    NoProgram(String),
    Refused(String),
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        if message.starts_with(NO_PROGRAM) {
            Self::NoProgram(message)
        } else {
            Self::Refused(message)
        }
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::NoProgram(message) | Failure::Refused(message) => message,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Spawn {
    pub container: String,
    pub command: Vec<String>,
    pub stdin: bool,
    pub tty: bool,
    /// Id of the command in [`ExitEvent::Exec`].
    pub exec: u64,
}

/// A client's claim to a container's standard input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Input {
    None,
    Shared,
    /// The shim keeps no copy, so that the input ends with the client's.
    Taken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StreamKind {
    Stdin,
    Stdout,
    Stderr,
    Terminal,
}

/// The exit of a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ExitEvent {
    Container(Status),
    Exec { exec: u64, exit_code: i32 },
    Pause,
}

/// State of a container. Kept in a file beside its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Status {
    pub container: String,
    pub phase: Phase,
    pub pid: i32,
    /// Nanoseconds since the epoch, 0 if it has not started.
    pub started_at: i64,
    pub finished_at: i64,
    pub exit_code: i32,
    pub signal: i32,
    pub oom_killed: bool,
    /// Reason why it could not be started.
    pub start_error: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    #[default]
    Created,
    Running,
    Exited,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CodecError {
    #[error("frame of {length} bytes is longer than {FRAME_LIMIT}")]
    TooLong { length: usize },
    #[error("malformed frame: {reason}")]
    Malformed { reason: String },
}

impl Frame {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![0; LENGTH_BYTES];
        serde_json::to_writer(&mut bytes, self).expect("frames always encode into memory");
        let length = u32::try_from(bytes.len() - LENGTH_BYTES).expect("frames are small");
        bytes[..LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
        bytes
    }
}

/// Reassembles frames from the pieces that a socket delivers.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    buffer: Vec<u8>,
}

impl Decoder {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next complete frame, if any. After an error the connection cannot be used any more.
    pub(crate) fn next(&mut self) -> Result<Option<Frame>, CodecError> {
        let Some(prefix) = self.buffer.first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_le_bytes(*prefix) as usize;
        if length > FRAME_LIMIT {
            return Err(CodecError::TooLong { length });
        }
        let end = LENGTH_BYTES + length;
        if self.buffer.len() < end {
            return Ok(None);
        }
        let frame = serde_json::from_slice(&self.buffer[LENGTH_BYTES..end]);
        self.buffer.drain(..end);
        frame.map(Some).map_err(|error| CodecError::Malformed { reason: error.to_string() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames() -> Vec<Frame> {
        vec![
            Frame::Request {
                id: 7,
                request: Request::Signal { container: "c".into(), signal: 15 },
            },
            Frame::Reply {
                id: 7,
                reply: Reply::Failed { reason: Failure::Refused("kein Prozeß".into()) },
            },
            Frame::Exit(ExitEvent::Container(Status {
                container: "c".into(),
                phase: Phase::Exited,
                exit_code: 137,
                oom_killed: true,
                ..Status::default()
            })),
        ]
    }

    #[test]
    fn frames_survive_any_fragmentation() {
        let bytes: Vec<u8> = frames().iter().flat_map(Frame::encode).collect();
        for step in [1, 2, 3, 5, 64, bytes.len()] {
            let mut decoder = Decoder::default();
            let mut decoded = vec![];
            for piece in bytes.chunks(step) {
                decoder.push(piece);
                while let Some(frame) = decoder.next().expect("sound frames") {
                    decoded.push(frame);
                }
            }
            assert_eq!(decoded, frames(), "in pieces of {step}");
        }
    }

    #[test]
    fn a_start_may_lack_newer_fields_and_have_unknown_ones() {
        let start = r#"{"container": "c", "bundle": "b", "log_path": "l", "tty": false,
            "stdin": false, "cgroup": "g", "shares_pids": false, "of_a_later_release": 1}"#;
        let start: StartContainer = serde_json::from_str(start).expect("accepted");
        assert_eq!(start.log_limits, LogLimits::default());
    }

    #[test]
    fn broken_frames_are_refused() {
        let mut decoder = Decoder::default();
        decoder.push(&u32::MAX.to_le_bytes());
        assert!(matches!(decoder.next(), Err(CodecError::TooLong { .. })));
        let mut decoder = Decoder::default();
        decoder.push(&[2, 0, 0, 0, b'{', b']']);
        assert!(matches!(decoder.next(), Err(CodecError::Malformed { .. })));
    }

    #[test]
    fn failures_keep_the_form_of_earlier_shims() {
        for (json, reason) in [
            (r#"{"Failed":{"reason":"exec: x"}}"#, Failure::NoProgram("exec: x".into())),
            (r#"{"Failed":{"reason":"exec x"}}"#, Failure::Refused("exec x".into())),
        ] {
            let reply = Reply::Failed { reason };
            assert_eq!(serde_json::to_string(&reply).unwrap(), json);
            assert_eq!(serde_json::from_slice::<Reply>(json.as_bytes()).unwrap(), reply);
        }
    }
}
