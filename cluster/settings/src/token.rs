//! The token with which a host joins.

use std::path::{Path, PathBuf};


#[derive(clap::Args)]
pub struct TokenFlags {
    /// Join token, from the file server-token, agent-token or witness-token of a server; the first server
    /// takes a random one by default
    #[arg(long, value_name = "TOKEN", env = "CORACLE_TOKEN", hide_env_values = true)]
    pub token: Option<String>,
    /// File with the token, which keeps it out of the process list
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    pub token_file: Option<PathBuf>,
}

impl std::fmt::Debug for TokenFlags {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("TokenFlags")
    }
}

impl TokenFlags {
    pub fn is_given(&self) -> bool {
        self.token.is_some() || self.token_file.is_some()
    }

    pub fn file(&self) -> Option<&Path> {
        self.token_file.as_deref()
    }
}
