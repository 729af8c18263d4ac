//! Implementation of `coracle token`'s commands.

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::https::Kubeconfig;
use client::light::Secret;
use comfy_table::Table;
use kube::Api;
use kube::api::{DeleteParams, ListParams};
use local::data_dir;
use local::output::{self, OutputFlag};
use run_admin::bootstrap_token::{GROUP_PREFIX, Token};
use serde_json::json;

use super::arguments::{Arguments, Command, Create, ids};
use crate::kubeadm::join_command;

const NEVER: &str = "<never>";

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    // Wrong usage is reported before the cluster is looked for.
    match &arguments.command {
        Command::Generate => {
            println!("{}", Token::random().reveal());
            return Ok(());
        }
        Command::Create(create) => _ = create.token()?,
        Command::Delete { tokens } => _ = ids(tokens)?,
        Command::List { .. } | Command::Rotate(_) => {}
    }
    let path = arguments.kubeconfig()?;
    let kubeconfig = Kubeconfig::read(&path)?;
    run_process::host::runtime::block_on(async {
        let client = kubeconfig.client("coracle")?;
        let secrets = Api::namespaced(client.clone(), "kube-system");
        match &arguments.command {
            Command::Create(create) => {
                create_token(&client, create, &kubeconfig).await?;
                if !create.print_kubeconfig && is_of_up(base::file::parent(&path)) {
                    eprintln!(
                        "note: `coracle agent` cannot join a cluster of `coracle up`; start the cluster with \
                         `coracle server` instead, or join a kubelet with --print-kubeconfig"
                    );
                }
                Ok(())
            }
            Command::List { all: false, format } => list(&secrets, &[], *format).await,
            Command::List { all: true, format } => {
                let files = servers::file_tokens(&arguments.data_dir(&path)?)?;
                list(&secrets, &files, *format).await
            }
            Command::Delete { tokens } => delete(&secrets, &ids(tokens)?).await,
            Command::Rotate(rotate) => rotate.run(&arguments.data_dir(&path)?, &kubeconfig).await,
            Command::Generate => Ok(()),
        }
    })
}

/// The control planes of an isolated cluster may be servers.
fn is_of_up(path: &std::path::Path) -> bool {
    data_dir::exists(path) && !data_dir::may_have_peers(path) && !data_dir::is_isolated(path)
}

async fn create_token(
    client: &kube::Client,
    create: &Create,
    kubeconfig: &Kubeconfig,
) -> anyhow::Result<()> {
    if let Some(other) = create.groups.iter().find(|group| !group.starts_with(GROUP_PREFIX)) {
        bail!("--groups: {other:?} does not begin with {GROUP_PREFIX}");
    }
    let token = create.token()?;
    let output = if create.print_kubeconfig {
        base::file::make_output_private()?;
        render(kubeconfig, &token)?
    } else if create.print_join_command {
        let (admin, token, key) =
            (kubeconfig.clone(), token.reveal(), create.certificate_key.clone());
        base::task::spawn_blocking(move || join_command(&admin, &token, key.as_deref())).await??
    } else {
        token.reveal()
    };
    let expiration =
        run_admin::bootstrap_token::expiration(create.ttl).context("--ttl is too long")?;
    let mut object =
        token.to_secret(expiration.as_deref(), &create.groups, create.description.as_deref());
    run_admin::bootstrap_token::set_usages(&mut object, &create.usages);
    run_admin::bootstrap_token::create(client, &object).await.context("cannot create the token")?;
    println!("{}", output.trim_end());
    Ok(())
}

async fn list(
    secrets: &Api<Secret>,
    files: &[[String; 3]],
    format: OutputFlag,
) -> anyhow::Result<()> {
    let selected =
        ListParams::default().fields(&format!("type={}", run_admin::bootstrap_token::TYPE));
    let tokens = secrets.list(&selected).await.context("cannot list tokens")?;
    let mut rows = Vec::new();
    for found in tokens {
        let field = |key| run_admin::bootstrap_token::field(&found, key);
        let token = format!("{}.{}", field("token-id"), field("token-secret"));
        let expires = match field("expiration").as_str() {
            "" => NEVER.to_owned(),
            expiration => expiration.to_owned(),
        };
        rows.push([token, expires, field("description"), field("auth-extra-groups")]);
    }
    for [name, expires, description] in files.iter().cloned() {
        rows.push([name, expires, description, String::new()]);
    }
    if format.is_json() {
        let object = |[token, expires, description, groups]: &[String; 4]| {
            let expires = Some(expires).filter(|expires| *expires != NEVER);
            let groups: Vec<&str> = groups.split_terminator(',').collect();
            json!({"token": token, "expires": expires, "description": description, "groups": groups})
        };
        return output::json(&rows.iter().map(object).collect::<Vec<_>>());
    }
    let mut table = Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table.set_header(["TOKEN", "EXPIRES", "DESCRIPTION", "EXTRA GROUPS"]).add_rows(rows);
    println!("{table}");
    Ok(())
}

async fn delete(secrets: &Api<Secret>, ids: &[&str]) -> anyhow::Result<()> {
    for id in ids {
        let deleted =
            secrets.delete(&run_admin::bootstrap_token::name(id), &DeleteParams::default()).await;
        deleted.with_context(|| format!("cannot delete the token {id}"))?;
        println!("bootstrap token {id:?} deleted");
    }
    Ok(())
}

/// A self-contained kubeconfig with a bootstrap token.
fn render(admin: &Kubeconfig, token: &Token) -> anyhow::Result<String> {
    let authority = STANDARD.encode(admin.authority_pem()?);
    let (server, token) = (&admin.server, token.reveal());
    Ok(format!(
        "apiVersion: v1\n\
         kind: Config\n\
         clusters:\n\
         - name: bootstrap\n\
         \x20 cluster:\n\
         \x20   certificate-authority-data: {authority}\n\
         \x20   server: {server}\n\
         contexts:\n\
         - name: bootstrap\n\
         \x20 context:\n\
         \x20   cluster: bootstrap\n\
         \x20   user: bootstrap\n\
         current-context: bootstrap\n\
         users:\n\
         - name: bootstrap\n\
         \x20 user:\n\
         \x20   token: {token}\n"
    ))
}
