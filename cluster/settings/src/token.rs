//! The token with which a host joins.

use std::path::Path;

use crate::declaration::Declared;
use crate::kinds::{Input, Secret};

#[derive(Debug, Declared)]
#[setting(scope = EachNode, topic = Cluster, effect = OneStart)]
pub struct TokenFlags {
    /// Join token, from the file server-token, agent-token or witness-token of a server; the first server
    /// takes a random one by default
    #[arg(long, value_name = "TOKEN", env = "CORACLE_TOKEN", hide_env_values = true)]
    #[setting(common(Server, Agent))]
    pub token: Option<Secret>,
    /// File with the token, which keeps it out of the process list
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    #[setting(common(Server, Agent), no_export_flag)]
    pub token_file: Option<Input>,
}

impl TokenFlags {
    pub fn is_given(&self) -> bool {
        self.token.is_some() || self.token_file.is_some()
    }

    pub fn file(&self) -> Option<&Path> {
        self.token_file.as_deref()
    }
}
