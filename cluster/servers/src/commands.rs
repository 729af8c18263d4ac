//! `coracle server` and its commands.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::https::{Credentials, Kubeconfig};
use local::choice::Intent;
use local::control_planes::{ControlPlanes, IsolatedPlanes};
use local::output;
use run::up::directory::DataDir;
use run::up::life;
use run::up::preload::Preload;
use run_process::host::shell::start_again;
use run_process::host::signals::{Signals, StoppedAtOnce};
use run_process::host::{rootless, runtime};
use run_process::supervisor::Supervisor;
use serde_json::{Value, json};
use settings::k3s_host::K3sPart;
use settings::server::ServerSettings;

use crate::arguments::{ClusterFlags, Command};
use crate::membership::FIXED_MEMBERS;
use crate::protocol::{Listed, call};
use crate::state::State;
use crate::{Server, recovery};

pub fn manage(command: Command) -> anyhow::Result<()> {
    runtime::serve(perform(command))
}

pub fn run(record: &settings::Record) -> anyhow::Result<()> {
    let started = Instant::now();
    let data_dir = DataDir::open(&ServerSettings::of(record)?.up)?;
    let record = run::up::keeping_version(record, data_dir.path())?;
    let ServerSettings { flags, up: mut options } = ServerSettings::of(&record)?;
    ensure!(
        run_process::inside::is_inside() || !local::data_dir::is_isolated(data_dir.path()),
        "the nodes of {} are isolated, and a server would run their pods on this machine; start it with `coracle up`",
        data_dir.path().display()
    );
    options.follow_host(data_dir.path())?;
    settings::cluster::service_ranges::recall(&mut options, data_dir.path())?;
    options.host.name = crate::life::name(options.node_name.as_deref(), data_dir.path())?;
    run::up::check_server(&options, data_dir.path())?;
    flags.volumes.link(data_dir.path())?;
    let preload = Preload::prepare(&options, &data_dir)?;
    if flags.k3s.has(K3sPart::Rootless) {
        run::up::enter_rootless(&options, &data_dir)?;
    }
    let supervisor = Supervisor::default();
    let server = Server::new(flags, &options, &data_dir, &supervisor)?;
    let result = life::run(&server, &supervisor, &options, &data_dir, preload, started);
    rootless::leave();
    let has_failed = result.as_ref().is_err_and(|error| !error.is::<StoppedAtOnce>());
    if server.is_displaced() && runtime::block_on(settle(&server, has_failed))? {
        return Err(start_again());
    }
    if !server.is_removed() {
        return server.refused_join().filter(|_| has_failed).map_or(result, Err);
    }
    State::update(data_dir.path(), |state| state.is_removed = true)?;
    let path = data_dir.path().display();
    tracing::warn!(
        "this server was removed from its cluster; `coracle clean --data-dir {path}` cleans up the host. The directory has the cluster's keys, and may have the only copy of volumes or of writes: keep it safe"
    );
    Ok(())
}

/// Learns the fate of a displaced server. True if it has to start again; one that was told to stop does not.
async fn settle(server: &Server<'_>, has_failed: bool) -> anyhow::Result<bool> {
    if has_failed {
        return Signals::install()?.or_stop(server.rejoin()).await;
    }
    server.ask_roster(Duration::ZERO).await;
    Ok(false)
}

/// The way to the servers.
enum Access {
    Kubeconfig(PathBuf),
    DataDir(PathBuf),
}

impl Access {
    fn choose(flags: &ClusterFlags, intent: Intent) -> anyhow::Result<Self> {
        Ok(match &flags.kubeconfig {
            Some(path) => Self::Kubeconfig(path.clone()),
            None => Self::DataDir(flags.own.choice.decide(intent)?.announce().data_dir),
        })
    }

    fn isolated(&self) -> anyhow::Result<Option<IsolatedPlanes>> {
        let Self::DataDir(data_dir) = self else { return Ok(None) };
        Ok(match ControlPlanes::read(data_dir)? {
            ControlPlanes::Isolated(planes) => Some(planes),
            ControlPlanes::Single | ControlPlanes::Servers(_) => None,
        })
    }
}

async fn perform(command: Command) -> anyhow::Result<()> {
    match command {
        Command::List { format, cluster } => {
            let (_, servers) = list(&Access::choose(&cluster, Intent::Use)?).await?;
            if format.is_json() {
                return output::json(&servers);
            }
            println!("{}", table(&servers));
            Ok(())
        }
        Command::Remove { name, cluster } => {
            remove(&Access::choose(&cluster, Intent::Destroy)?, &name).await
        }
        Command::Leave(ClusterFlags { own, kubeconfig }) => {
            let data_dir = own.choice.decide(Intent::Destroy)?.announce().data_dir;
            let name = own_name(&data_dir)?;
            remove(&kubeconfig.map_or(Access::DataDir(data_dir), Access::Kubeconfig), &name).await
        }
        Command::Kubeconfig(cluster) => {
            let (admin, servers) = list(&Access::choose(&cluster, Intent::Use)?).await?;
            base::file::make_output_private()?;
            println!("{:#}", kubeconfig(&admin, &servers)?);
            Ok(())
        }
        Command::Recover(own) => {
            let data_dir = own.choice.decide(Intent::Destroy)?.announce().data_dir;
            match ControlPlanes::read(&data_dir)? {
                ControlPlanes::Isolated(planes) => recovery::recover_isolated(&planes).await,
                ControlPlanes::Single | ControlPlanes::Servers(_) => {
                    recovery::recover(&data_dir, &own_name(&data_dir)?).await
                }
            }
        }
    }
}

fn own_name(data_dir: &Path) -> anyhow::Result<String> {
    let name = State::read(data_dir)?.name;
    ensure!(
        !name.is_empty(),
        "{} is not a server's directory; name one with --data-dir",
        data_dir.display()
    );
    Ok(name)
}

/// Asks the kubeconfig's server, then the others that the data directory knows.
async fn list(access: &Access) -> anyhow::Result<(Kubeconfig, Vec<Listed>)> {
    if let Some(planes) = access.isolated()? {
        // This machine reaches them only at the cluster's port.
        let admin = Kubeconfig::read(&planes.first.data_dir.join("admin.kubeconfig"))?;
        let answer = call(&admin.client("coracle")?, "GET", "servers", Vec::new()).await;
        let answer =
            answer.context("cannot list the servers; `coracle node ls` shows which of them run")?;
        return Ok((admin, serde_json::from_str(&answer)?));
    }
    let (path, others) = match access {
        Access::Kubeconfig(path) => (path.clone(), Vec::new()),
        Access::DataDir(data_dir) => {
            own_name(data_dir)?;
            (data_dir.join("admin.kubeconfig"), State::read(data_dir)?.others)
        }
    };
    let (mut admin, mut failures) = (Kubeconfig::read(&path)?, Vec::new());
    for server in [admin.server.clone()].into_iter().chain(others) {
        admin.server = server;
        match call(&admin.client("coracle")?, "GET", "servers", Vec::new()).await {
            Ok(answer) => return Ok((admin, serde_json::from_str(&answer)?)),
            Err(error) => failures.push(format!("{}: {error:#}", admin.server)),
        }
    }
    if let Access::DataDir(data_dir) = access
        && let Some(diagnosis) = recovery::diagnosis(data_dir).await
    {
        bail!(diagnosis);
    }
    bail!(
        "cannot list the servers (one without a quorum closes its port; run this on a server, with its --data-dir, to learn more): {}",
        failures.join("; ")
    )
}

/// Another server does it, because a removed one cannot finish.
async fn remove(access: &Access, name: &str) -> anyhow::Result<()> {
    ensure!(access.isolated()?.is_none(), FIXED_MEMBERS);
    let (mut admin, servers) = list(access).await?;
    ensure!(!servers.iter().any(|server| server.isolated), FIXED_MEMBERS);
    let others = servers.into_iter().filter(|server| server.serving && server.name != name);
    let other = others.min_by_key(|server| server.role != "leader");
    admin.server = other
        .with_context(|| format!("{name} is the only server that serves; join another first"))?
        .url;
    let client = admin.client("coracle")?;
    let removed = call(&client, "DELETE", &format!("servers/{name}"), Vec::new()).await;
    removed.with_context(|| format!("cannot remove {name}"))?;
    println!("server {name} removed");
    Ok(())
}

fn table(servers: &[Listed]) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header(["NAME", "URL", "STORE", "API"]);
    for Listed { name, url, role, serving, .. } in servers {
        table.add_row([name.as_str(), url, role, if *serving { "serving" } else { "down" }]);
    }
    table.trim_fmt()
}

/// The current context leads to the virtual address, or else to the oldest server that serves.
fn kubeconfig(admin: &Kubeconfig, servers: &[Listed]) -> anyhow::Result<Value> {
    let Credentials::Inline(pair) = &admin.credentials else {
        bail!("--kubeconfig must have client-certificate-data and client-key-data");
    };
    let first = servers.iter().find(|server| server.serving).context("no server serves")?;
    let mut address: std::net::SocketAddr = first.url.trim_start_matches("https://").parse()?;
    address.set_ip(first.vip.unwrap_or(address.ip()));
    let current = if first.isolated { admin.server.clone() } else { format!("https://{address}") };
    let each = servers.iter().filter(|server| !server.url.is_empty() && !server.isolated);
    let each = each.map(|server| (format!("coracle-{}", server.name), server.url.clone()));
    let authority = STANDARD.encode(admin.authority_pem()?);
    let (mut clusters, mut contexts) = (Vec::new(), Vec::new());
    for (name, url) in [("coracle".to_owned(), current)].into_iter().chain(each) {
        clusters.push(json!({"name": name, "cluster": {"server": url, "certificate-authority-data": authority}}));
        contexts.push(json!({"name": name, "context": {"cluster": name, "user": "coracle"}}));
    }
    let user = json!({"client-certificate-data": STANDARD.encode(&pair.certificate), "client-key-data": STANDARD.encode(&pair.key)});
    Ok(json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "coracle",
        "clusters": clusters, "contexts": contexts, "users": [{"name": "coracle", "user": user}],
    }))
}
