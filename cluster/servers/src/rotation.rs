//! Rotation of the server token, and with it of the tokens of agents and the witness, on all servers.
//!
//! The new token is noted before any server gets it, and the server of the command changes last, so an
//! interrupted rotation can be repeated. A server takes a new token only with the signature of its present
//! one: an administrator who could choose the token would get the authorities' keys.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use base::file::{self, Survives};
use client::https::Kubeconfig;
use client::light::Secret;
use local::control_planes::ControlPlanes;
use local::exit::Usage;
use serde::{Deserialize, Serialize};

use crate::pins;
use crate::protocol::{Listed, call, refused};
use crate::state::State;
use crate::token::{AGENT_FILE, SERVER_FILE, Token, WITNESS_FILE, is_same};

/// The new token, from the beginning of a rotation to its end.
const NEXT_FILE: &str = local::data_dir::Entry::NextServerToken.name();
/// Purpose of the signature of [`Replacement`].
const ROTATE: &str = "rotate";

#[derive(clap::Args)]
pub struct Rotate {
    /// The current server token, to check that this is the intended cluster
    #[arg(long, short, value_name = "TOKEN")]
    token: Option<String>,
    /// The new server token [default: a random one]
    #[arg(long, value_name = "TOKEN")]
    new_token: Option<String>,
    /// Time after which the new tokens admit no more hosts, 0 for no expiry
    #[arg(long, value_name = "DURATION", conflicts_with = "new_token",
        value_parser = settings::flags::duration_or_zero)]
    ttl: Option<Duration>,
}

impl std::fmt::Debug for Rotate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Rotate")
    }
}

#[derive(Deserialize, Serialize)]
pub struct Replacement {
    token: String,
    signature: String,
}

impl Replacement {
    fn new(old: &Token, new: &Token) -> Self {
        Self { token: new.secret.clone(), signature: old.sign(ROTATE, &new.secret) }
    }
}

/// A server's side. The server token is written last, because it decides whether the work is repeated.
pub fn accept(data_dir: &Path, replacement: &Replacement) -> anyhow::Result<()> {
    let new = server_token(&replacement.token).map_err(|fault| refused(400, fault))?;
    let own = Token::read(&data_dir.join(SERVER_FILE))?;
    if is_same(&own.secret, &new.secret) {
        return Ok(());
    }
    if !own.has_signed(ROTATE, &new.secret, &replacement.signature) {
        let way_out = "it has another server token; copy the file server-token there";
        return Err(refused(401, way_out));
    }
    let authorities = pins::authorities(data_dir)?;
    let _lock = pins::lock_token_files();
    for (name, token) in
        [(AGENT_FILE, new.for_agents()), (WITNESS_FILE, new.for_witness()), (SERVER_FILE, new)]
    {
        token.write(&data_dir.join(name), &authorities)?;
    }
    tracing::info!("the tokens in {} are replaced", data_dir.display());
    Ok(())
}

fn server_token(text: &str) -> Result<Token, &'static str> {
    let token = Token::parse(text)?;
    if token.bootstrap().is_some() || token.is_of_witness() {
        return Err("this has the form of the token of an agent or a witness");
    }
    Ok(token)
}

fn flag(name: &str, text: Option<&str>) -> Result<Option<Token>, Usage> {
    text.map(server_token).transpose().map_err(|fault| Usage(format!("{name}: {fault}")))
}

impl Rotate {
    pub async fn run(&self, data_dir: &Path, admin: &Kubeconfig) -> anyhow::Result<()> {
        let old = Token::read(&data_dir.join(SERVER_FILE))
            .context("tokens are rotated on a server; name its directory with --data-dir")?;
        let next = data_dir.join(NEXT_FILE);
        let begun = next.exists().then(|| Token::read(&next)).transpose()?;
        let new = self.choose(&old, begun.as_ref())?;
        let client = admin.client("coracle")?;
        let (own, others) = recipients(data_dir, &client).await?;
        if begun.is_none() {
            // Sending the present token changes nothing, and shows that each server would take a new one.
            for server in others.iter().chain([&own]) {
                send(admin, server, &old, &old).await.context(
                    "nothing was changed; every server must run this release, or be removed",
                )?;
            }
            certs::write_private(&next, new.secret.as_bytes())?;
        }
        let replacing = async {
            run_admin::bootstrap_token::ensure(&client, &new.agent_secret()?).await?;
            for server in &others {
                send(admin, server, &old, &new).await?;
            }
            if old.secret != new.secret {
                withdraw(&client, &old.for_agents()).await?;
            }
            send(admin, &own, &old, &new).await?;
            if matches!(own, Recipient::Directory(_)) {
                // Only a server that is sent the token records its fingerprint in the store.
                let body = serde_json::to_vec(&Replacement::new(&old, &new))?;
                call(&client, "PUT", "token", body).await?;
            }
            anyhow::Ok(())
        };
        replacing.await.context("the rotation is unfinished; run the command here again")?;
        file::remove(&next, Survives::PowerLoss)?;
        println!(
            "rotated {SERVER_FILE}, {AGENT_FILE} and {WITNESS_FILE} on all servers; restart a \
             witness with the new {WITNESS_FILE}"
        );
        Ok(())
    }

    /// The new token. `begun` is that of an unfinished rotation.
    fn choose(&self, old: &Token, begun: Option<&Token>) -> anyhow::Result<Token> {
        let present = flag("--token", self.token.as_deref())?;
        let given = flag("--new-token", self.new_token.as_deref())?;
        ensure!(
            present.is_none_or(|present| present.secret == old.secret),
            "--token is not the token in {SERVER_FILE}"
        );
        match (begun, given) {
            (Some(begun), Some(given)) if begun.secret != given.secret => {
                bail!("an earlier rotation is unfinished; finish it first, without --new-token")
            }
            (Some(begun), _) => {
                eprintln!("note: finishing an earlier rotation, with its token and its lifetime");
                Ok(begun.clone())
            }
            (None, Some(given)) => Ok(given),
            (None, None) => {
                Token::random_for(self.ttl.unwrap_or_default()).context("--ttl is too long")
            }
        }
    }
}

enum Recipient {
    Server(Listed),
    /// The data directory of an isolated control plane, which need not run.
    Directory(PathBuf),
}

/// The server of `data_dir`, and the others.
async fn recipients(
    data_dir: &Path,
    client: &kube::Client,
) -> anyhow::Result<(Recipient, Vec<Recipient>)> {
    let name = State::read(data_dir)?.name;
    let mut others: Vec<Listed> =
        serde_json::from_str(&call(client, "GET", "servers", Vec::new()).await?)?;
    let at = others.iter().position(|server| server.name == name);
    let own = others.remove(at.context("the kubeconfig is that of another cluster")?);
    let ControlPlanes::Isolated(planes) = ControlPlanes::read(data_dir)? else {
        return Ok((Recipient::Server(own), others.into_iter().map(Recipient::Server).collect()));
    };
    let others = planes.all().filter(|plane| plane.name != name);
    let others = others.filter(|plane| plane.data_dir.join(SERVER_FILE).exists());
    let others = others.map(|plane| Recipient::Directory(plane.data_dir.clone()));
    Ok((Recipient::Directory(data_dir.to_owned()), others.collect()))
}

async fn send(admin: &Kubeconfig, to: &Recipient, old: &Token, new: &Token) -> anyhow::Result<()> {
    let replacement = Replacement::new(old, new);
    let to = match to {
        Recipient::Server(server) => server,
        Recipient::Directory(path) => {
            return accept(path, &replacement).with_context(|| path.display().to_string());
        }
    };
    ensure!(to.serving, "server {} is down", to.name);
    let mut admin = admin.clone();
    admin.server.clone_from(&to.url);
    let (client, body) = (admin.client("coracle")?, serde_json::to_vec(&replacement)?);
    let answer = call(&client, "PUT", "token", body).await;
    answer.map(drop).with_context(|| format!("server {}", to.name))
}

async fn withdraw(client: &kube::Client, token: &Token) -> anyhow::Result<()> {
    let secrets = kube::Api::<Secret>::namespaced(client.clone(), "kube-system");
    match secrets.delete(&run_admin::bootstrap_token::name(&token.id()), &Default::default()).await
    {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        deleted => deleted.map(drop).context("cannot delete the former token of agents"),
    }
}

/// Rows of `coracle token ls --all` for the tokens that are only files: name, expiry and description.
pub fn file_tokens(data_dir: &Path) -> anyhow::Result<[[String; 3]; 2]> {
    let token = Token::read(&data_dir.join(SERVER_FILE))
        .context("--all needs a server; name its directory with --data-dir")?;
    let row = |name: &str, end: Option<jiff::Timestamp>| {
        let end = end.map_or("<never>".to_owned(), |end| end.to_string());
        [name.to_owned(), end, format!("The file {}", data_dir.join(name).display())]
    };
    Ok([row(SERVER_FILE, token.expiry()), row(WITNESS_FILE, None)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_takes_a_new_token_only_from_a_holder_of_its_own() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let authority = certs::Authority::generate("ca").unwrap().certificate_pem().to_owned();
        certs::write_public(&path.join("pki/ca.crt"), authority.as_bytes()).unwrap();
        let (old, new) = (Token::random(), Token::random());
        old.write(&path.join(SERVER_FILE), &authority).unwrap();
        let offer = |by: &Token, token: &Token| {
            let signature = by.sign(ROTATE, &token.secret);
            accept(path, &Replacement { token: token.secret.clone(), signature })
        };
        let held = |name: &str| Token::read(&path.join(name)).unwrap().secret;
        assert!(offer(&new, &new).is_err() && offer(&old.for_agents(), &new).is_err());
        assert!(offer(&old, &new.for_agents()).is_err());
        assert_eq!(held(SERVER_FILE), old.secret);
        for _ in ["the rotation", "its repetition"] {
            offer(&old, &new).unwrap();
            assert_eq!(held(SERVER_FILE), new.secret);
            assert_eq!(held(AGENT_FILE), new.for_agents().secret);
            assert_eq!(held(WITNESS_FILE), new.for_witness().secret);
        }
        assert!(offer(&old, &Token::random()).is_err());
    }
}
