//! Flags of `coracle token`: those of `kubeadm token`, `--print-kubeconfig`, and k3s's `rotate`.
//!
//! Tokens have no parsers for clap, which would print a refused one.

use std::path::{Path, PathBuf};
use std::time::Duration;

use local::choice::{ClusterChoice, Intent};
use local::exit::Usage;
use local::output::OutputFlag;
use run_admin::bootstrap_token::{DEFAULT_GROUP, Token, USAGES};
use servers::Rotate;
use settings::flags::duration_or_zero;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Kubeconfig of an administrator [default: admin.kubeconfig in the data directory]
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "cluster")]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    choice: ClusterChoice,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create a token with which nodes join, and print it
    Create(Create),
    /// List the tokens of the cluster
    #[command(name = "ls", alias = "list")]
    List {
        /// On a server, also show the tokens of servers and of the witness, without their secrets
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        format: OutputFlag,
    },
    /// Delete tokens, given as ids or whole tokens
    #[command(name = "rm", aliases = ["delete", "remove"])]
    Delete {
        #[arg(value_name = "TOKEN", required = true)]
        tokens: Vec<String>,
    },
    /// Print a random token without creating it in a cluster
    Generate,
    /// Replace the tokens of servers, agents and the witness on all servers; run it on one of them
    Rotate(Rotate),
}

#[derive(Debug, clap::Args)]
pub struct Create {
    /// The token [default: a random one]
    token: Option<String>,
    /// Lifetime of the token, 0 for no expiry
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = duration_or_zero)]
    pub ttl: Duration,
    /// Groups of the nodes that join with it; each begins with system:bootstrappers:
    #[arg(long, value_name = "GROUP", value_delimiter = ',', default_value = DEFAULT_GROUP)]
    pub groups: Vec<String>,
    /// Uses of the token: signing cluster-info, and requests to the API
    #[arg(long, value_delimiter = ',', value_parser = USAGES, default_values = USAGES)]
    pub usages: Vec<String>,
    /// Description shown by `list`
    #[arg(long, value_name = "TEXT")]
    pub description: Option<String>,
    /// Print a kubeconfig for --bootstrap-kubeconfig instead of the token
    #[arg(long)]
    pub print_kubeconfig: bool,
    /// Print a `join` command instead of the token
    #[arg(long, conflicts_with = "print_kubeconfig")]
    pub print_join_command: bool,
    /// Make that the command for a server, with this key of uploaded certificates
    #[arg(long, value_name = "KEY", requires = "print_join_command")]
    pub certificate_key: Option<String>,
}

impl Create {
    pub fn token(&self) -> Result<Token, Usage> {
        self.token.as_deref().map_or_else(|| Ok(Token::random()), Token::parse).map_err(Usage)
    }
}

impl Arguments {
    /// The directory with the token files of the server that `kubeconfig` leads to.
    pub fn data_dir(&self, kubeconfig: &Path) -> anyhow::Result<PathBuf> {
        match self.kubeconfig {
            Some(_) => Ok(self.choice.named_or_default()?.announce().data_dir),
            None => Ok(base::file::parent(kubeconfig).to_owned()),
        }
    }

    pub fn kubeconfig(&self) -> anyhow::Result<PathBuf> {
        if let Some(path) = &self.kubeconfig {
            return Ok(path.clone());
        }
        let chosen = self.choice.decide(match self.command {
            Command::Delete { .. } | Command::Rotate(_) => Intent::Disrupt,
            Command::Create(_) => Intent::Change,
            Command::List { .. } | Command::Generate => Intent::Use,
        })?;
        let path = chosen.cluster.kubeconfig();
        if path.exists() {
            let cluster = chosen.announce();
            return cluster.require_api().map(|()| cluster.kubeconfig());
        }
        let path = path.display();
        Err(Usage(format!("there is no {path}: name a kubeconfig with --kubeconfig, or the cluster with --cluster or --data-dir")).into())
    }
}

/// Parses token ids, each with or without its secret.
pub fn ids(tokens: &[String]) -> Result<Vec<&str>, Usage> {
    let ids = tokens.iter().map(|text| Token::id(text.split('.').next().unwrap_or_default()));
    ids.collect::<Option<_>>().ok_or_else(|| {
        let expected = "an id of 6 lower-case letters and digits, or a token, is expected";
        Usage(format!("{expected}; `token rotate` ends the tokens of servers and the witness"))
    })
}
