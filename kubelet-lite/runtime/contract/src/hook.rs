//! Programs of the host that run at a step in a container's life, as OCI defines them.

use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    pub stage: HookStage,
    pub path: PathBuf,
    /// Begins with the program's name.
    pub args: Vec<String>,
    /// `NAME=VALUE`.
    pub env: Vec<String>,
    pub timeout_seconds: u32,
}

/// OCI's `startContainer` is left out: it would run a program of the image before the container is confined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HookStage {
    Prestart,
    CreateRuntime,
    CreateContainer,
    Poststart,
    Poststop,
}

impl HookStage {
    pub const ALL: [Self; 5] = [
        Self::Prestart,
        Self::CreateRuntime,
        Self::CreateContainer,
        Self::Poststart,
        Self::Poststop,
    ];

    /// As OCI and CDI write it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Prestart => "prestart",
            Self::CreateRuntime => "createRuntime",
            Self::CreateContainer => "createContainer",
            Self::Poststart => "poststart",
            Self::Poststop => "poststop",
        }
    }
}
