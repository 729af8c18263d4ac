//! The command's flags, its start and its end.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Context;
use local::output::printable;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::Api;
use crate::follow::published::{PortSource, ReadPublished};
use crate::shared::Shared;
use crate::web::{self, Guard};
use crate::{browser, follow};

#[derive(Debug, clap::Args)]
#[command(
    mut_arg("namespace", |flag| flag.help("Show only this namespace [default: all, or else that of the context]"))
)]
pub struct Arguments {
    #[command(flatten)]
    access: history::Access,
    /// Port on 127.0.0.1 [default: a free one]
    #[arg(long)]
    port: Option<u16>,
    /// Only print the URL, and open no browser
    #[arg(long)]
    no_open: bool,
}

pub fn run(arguments: &Arguments, published: Option<ReadPublished>) -> anyhow::Result<()> {
    let chosen = arguments.access.choose()?;
    let login = chosen.selection.log_in(None)?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.context("cannot start the async runtime")?;
    let files = chosen.selection.configs.paths();
    let ports = published.and_then(|read| PortSource::find(&login.url, &files, read));
    let api = Api::new(login, runtime.handle().clone());
    let shared = Shared::new(api, chosen, arguments.access.namespace.clone(), ports);
    let outcome = base::task::block_on(&runtime, serve(arguments, Arc::new(shared)));
    // A blocking thread may still wait for a silent server. Its timers would panic if the runtime ended first.
    std::mem::forget(runtime);
    outcome
}

async fn serve(arguments: &Arguments, shared: Arc<Shared>) -> anyhow::Result<()> {
    let cluster = printable(&shared.chosen.cluster);
    let server = shared.api.server();
    server.greet().await.with_context(|| {
        format!("cannot use {cluster} at {}; --cluster or --context chooses another", server.url)
    })?;
    let port = arguments.port.unwrap_or_default();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.with_context(|| {
        format!("cannot listen on 127.0.0.1:{port}; without --port, a free port is chosen")
    })?;
    let guard = Guard::new(listener.local_addr()?.port());
    let url = guard.url();
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    println!("{url}");
    eprintln!(
        "This URL shows {cluster} with your rights, so keep it to yourself. Ctrl-C stops the dashboard."
    );
    let open = async {
        if !arguments.no_open
            && let Err(error) = browser::open(&url, &shared.board).await
        {
            eprintln!("note: open the URL yourself: {error:#}");
        }
    };
    let work = futures::future::join3(
        open,
        follow::while_viewed(&shared),
        web::serve(listener, guard, shared.clone()),
    );
    tokio::select! {
        _ = work => {}
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    if shared.undoing.try_lock().is_err() {
        eprintln!("waiting for the undo that is under way; Ctrl-C leaves it unfinished");
        tokio::select! {
            _ = shared.undoing.lock() => {}
            _ = interrupt.recv() => anyhow::bail!("a part of the undo may be done; `coracle history` shows which"),
        }
    }
    Ok(())
}
