//! The checks of the tokens in a host's settings, which a start and `config validate` share.

use anyhow::{Context, ensure};
use local::exit::Usage;
use settings::agent::AgentSettings;
use settings::server::{ServerFlags, ServerSettings};
use settings::token::TokenFlags;
use settings::{Record, Role};

use crate::token::Token;

/// Refuses the tokens that a first start refuses. A missing one passes, since a flag or a variable may give it.
pub fn check_tokens(record: &Record) -> anyhow::Result<()> {
    match record.role {
        Role::Server => {
            let flags = record.settings::<ServerSettings>()?.flags;
            Token::of_flags(&flags.token)?.iter().try_for_each(require_server_token)?;
            agent_token(&flags).map(drop)
        }
        Role::Agent => Token::of_flags(&record.settings::<AgentSettings>()?.token).map(drop),
        Role::Up | Role::Test => Ok(()),
    }
}

pub fn require_server_token(token: &Token) -> anyhow::Result<()> {
    ensure!(
        token.bootstrap().is_none() && !token.is_of_witness(),
        Usage("this is the token of an agent or a witness; a server needs the file server-token of another server".to_owned())
    );
    Ok(())
}

/// The token of `--agent-token` or its file.
pub fn agent_token(flags: &ServerFlags) -> anyhow::Result<Option<Token>> {
    let chosen =
        TokenFlags { token: flags.agent_token.clone(), token_file: flags.agent_token_file.clone() };
    Token::of_flags(&chosen).context("--agent-token")
}
