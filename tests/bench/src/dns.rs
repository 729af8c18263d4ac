//! Load on a running DNS server: queries per second of its CPU time, and its memory.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use crate::{process, report};

/// A response that takes longer is lost, and the run fails.
const TIMEOUT: Duration = Duration::from_secs(5);
const NOERROR: u8 = 0;
const NXDOMAIN: u8 = 3;

#[derive(clap::Args)]
pub struct Options {
    /// Address of the server
    #[arg(long, value_name = "IP:PORT")]
    server: SocketAddr,
    /// Its process
    #[arg(long)]
    pid: u32,
    /// Names whose addresses are asked for in turn; {} in one stands for each number below --numbers
    #[arg(default_value = "kubernetes.default.svc.cluster.local")]
    names: Vec<String>,
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    numbers: u32,
    /// Queries of a run
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(1..))]
    queries: u32,
    /// Queries in flight; more would overflow a socket's default buffer
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=128))]
    window: u32,
    #[arg(long, default_value_t = 5)]
    runs: u32,
}

pub fn run(options: &Options) -> anyhow::Result<()> {
    let names = (0..options.numbers).flat_map(|number| {
        options.names.iter().map(move |name| name.replace("{}", &number.to_string()))
    });
    let requests = names.map(|name| request(&name)).collect::<anyhow::Result<Vec<_>>>()?;
    let socket = UdpSocket::bind(if options.server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
    socket.connect(options.server)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let before = process::resident(options.pid).context("--pid is no process")?;
    let (mut per_cpu, mut rates, mut found) = (Vec::new(), Vec::new(), Vec::new());
    let queries = f64::from(options.queries);
    for _ in 0..options.runs {
        let (cpu, started) = (process::cpu(options.pid)?, Instant::now());
        found.push(100.0 * f64::from(load(&socket, &requests, options)?) / queries);
        rates.push(queries / started.elapsed().as_secs_f64());
        per_cpu.push(queries / (process::cpu(options.pid)? - cpu).as_secs_f64());
    }
    report::heading(&format!("DNS at {}", options.server));
    report::row("queries per CPU second", "1/s", &per_cpu);
    report::row("queries", "1/s", &rates);
    report::row("responses with an address", "%", &found);
    report::value("memory before", "MiB", before);
    report::value("memory after", "MiB", process::resident(options.pid)?);
    Ok(())
}

/// Returns the number of responses that have an answer.
fn load(socket: &UdpSocket, requests: &[Vec<u8>], options: &Options) -> anyhow::Result<u32> {
    let mut unsent = requests.iter().cycle().take(options.queries as usize);
    let mut send = || unsent.next().map(|request| socket.send(request)).transpose();
    for _ in 0..options.window {
        send()?;
    }
    let (mut header, mut found) = ([0; 12], 0);
    for _ in 0..options.queries {
        socket.recv(&mut header).context("no response from --server")?;
        let rcode = header[3] & 0xf;
        ensure!(matches!(rcode, NOERROR | NXDOMAIN), "the server fails with response code {rcode}");
        found += u32::from(header[6..8] != [0, 0]);
        send()?;
    }
    Ok(found)
}

/// A recursive query of type A, class IN.
fn request(name: &str) -> anyhow::Result<Vec<u8>> {
    let mut bytes = vec![0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split_terminator('.') {
        ensure!((1..=63).contains(&label.len()), "{name:?} is not a domain name");
        bytes.push(label.len() as u8);
        bytes.extend(label.as_bytes());
    }
    bytes.extend([0, 0, 1, 0, 1]);
    Ok(bytes)
}
