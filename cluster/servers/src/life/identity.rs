//! A server's name and token: what its flags say, checked against its data directory.

use std::path::Path;

use anyhow::{bail, ensure};
use local::exit::Usage;
use local::node_name;
use run::up::directory::DataDir;
use settings::server::ServerFlags;
use store::Embedded;

use crate::given_tokens::require_server_token;
use crate::state::State;
use crate::token::{SERVER_FILE, Token};

pub fn name(given: Option<&str>, data_dir: &Path) -> anyhow::Result<String> {
    let (state, path) = (State::read(data_dir)?, data_dir.display());
    if state.is_removed {
        // A usage error, so that its service is not started again and again.
        bail!(Usage(format!(
            "the server of {path} was removed from its cluster; join again with another --data-dir"
        )));
    }
    match (given, state.name.as_str()) {
        (None, "") => node_name::recall(data_dir),
        (Some(name), "") => Ok(name.to_owned()),
        (Some(name), kept) if name != kept => {
            bail!("the server of {path} is called {kept}: leave out --node-name")
        }
        (_, kept) => Ok(kept.to_owned()),
    }
}

/// The server token: that of the data directory, or else that of the flags, which a first join prefers.
pub fn token(
    flags: &ServerFlags,
    state: &State,
    data_dir: &DataDir,
) -> anyhow::Result<Option<Token>> {
    let (given, path) = (Token::of_flags(&flags.token)?, data_dir.path().join(SERVER_FILE));
    let kept = path.exists().then(|| Token::read(&path)).transpose()?;
    given.iter().chain(&kept).try_for_each(require_server_token)?;
    let differs =
        given.as_ref().zip(kept.as_ref()).is_some_and(|(given, kept)| given.secret != kept.secret);
    let has_founded = Embedded::exists_in(&data_dir.store()) && !state.has_joined;
    let is_only_server = has_founded && state.others.is_empty();
    ensure!(
        flags.server.is_none() || may_join(is_only_server, given.as_ref(), kept.as_ref()),
        "{} has a cluster of its own: join with another --data-dir, or leave out --server",
        data_dir.path().display()
    );
    // A rotation does not reach the directory of a join that was given up.
    if state.has_no_vote && state.name.is_empty() {
        return Ok(given.or(kept));
    }
    if differs {
        tracing::warn!(
            "the token of the command line is not used: {} has another; remove the setting, or \
             change the cluster's token with `coracle token rotate --new-token`",
            path.display()
        );
    }
    Ok(kept.or(given))
}

/// False if `--server` names another cluster than the one that this directory has founded and holds alone.
fn may_join(is_only_server: bool, given: Option<&Token>, kept: Option<&Token>) -> bool {
    let is_same_cluster =
        kept.is_some_and(|kept| given.is_none_or(|given| given.secret == kept.secret));
    !is_only_server || is_same_cluster
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_server_of_a_cluster_joins_no_other() {
        let (own, other) = (Token::random(), Token::random());
        for (given, kept, is_allowed) in [
            (None, Some(&own), true),
            (Some(&own), Some(&own), true),
            (Some(&other), Some(&own), false),
            // A directory of `up` has no token.
            (Some(&other), None, false),
            (None, None, false),
        ] {
            assert_eq!(may_join(true, given, kept), is_allowed);
            assert!(may_join(false, given, kept));
        }
    }
}
