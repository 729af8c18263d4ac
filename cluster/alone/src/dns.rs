//! `coracle dns`, also under the name `coredns`: the DNS server alone.

use std::path::PathBuf;

use anyhow::Context;
use dns::standalone::{Error, Standalone};
use run_process::host::signals::{Signals, StopSignal};
use tokio::signal::unix::{SignalKind, signal};

#[derive(Debug, clap::Args)]
pub struct Options {
    /// The Corefile
    #[arg(long, value_name = "FILE", default_value = "Corefile")]
    conf: PathBuf,
    /// Port of server blocks that name none, 0 for a free one
    #[arg(long = "dns.port", short = 'p', value_name = "P", default_value_t = 53)]
    port: u16,
    /// File to write the process id to
    #[arg(long, value_name = "FILE")]
    pidfile: Option<PathBuf>,
    /// Do not print the addresses at the start
    #[arg(long)]
    quiet: bool,
    /// List the plugins and exit
    #[arg(long)]
    plugins: bool,
}

pub fn run(options: &Options) -> anyhow::Result<()> {
    if options.plugins {
        println!("{}", dns::plugins().join("\n"));
        return Ok(());
    }
    run_process::host::runtime::block_on(serve(options))
}

async fn serve(options: &Options) -> anyhow::Result<()> {
    let mut signals = Signals::install()?;
    let mut reload = signal(SignalKind::user_defined1()).context("cannot handle signals")?;
    let mut server = match Standalone::start(&options.conf, options.port) {
        Err(Error::Read(error)) => return Err(error).context("no Corefile; name one with -conf"),
        started => started?,
    };
    if let Some(path) = &options.pidfile {
        let written = std::fs::write(path, format!("{}\n", std::process::id()));
        written.with_context(|| format!("cannot write -pidfile {}", path.display()))?;
    }
    if !options.quiet {
        server.addresses().for_each(|address| println!("serving DNS on {address}"));
    }
    let signal = tokio::select! {
        () = server.follow(&mut reload) => None,
        signal = signals.next() => Some(signal),
    };
    if matches!(signal, Some(StopSignal::Terminate)) {
        tokio::select! {
            () = server.stop() => {}
            _ = signals.next() => {}
        }
    }
    if let Some(path) = &options.pidfile {
        let _ = std::fs::remove_file(path);
    }
    signal.map(drop).context("a listener has failed; the log has the cause")
}
