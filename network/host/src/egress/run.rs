//! The thread that reads the pods' packets and owns their flows.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::task::{BoxFuture, catch_panic};
use ipnet::Ipv4Net;
use nix::unistd::{SysconfVar, sysconf};
use tokio::time::MissedTickBehavior;

use super::datagram::Flows;
use super::link::{self, Link, RANGE, Sockets};
use super::listener::Listeners;
use super::packet::{Kind, MAX_FRAME_BYTES, Packet, Unreachable};
use super::relay::Relay;
use super::target::Target;
use super::tcp::Connections;
use crate::{Error, transparent};

/// TCP connections and UDP flows of all pods together, if the process may open enough files.
const MAX_CONNECTIONS: usize = 16_384;
const MAX_FLOWS: usize = 4096;
/// Each of the two limits is at most this part of the limit of open files, so that neither takes the whole budget.
const SHARE_OF_FILES: usize = 8;
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// Room for the headers of a reset, with the longest options.
const MAX_RESET_BYTES: usize = 256;

/// Lets the pods or nodes of a separate namespace ([`crate::node_netns`]) reach what the user reaches, but for the host's
/// loopback and the rest of their own range `cluster`. Serves until the process ends.
pub fn start(cluster: Ipv4Net) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(async move {
        transparent::reserve(cluster);
        transparent::reserve(RANGE);
        let sockets = link::create()?;
        let spawn = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let opened = {
                let _context = runtime.enter();
                Egress::open(sockets, cluster)
            };
            let egress = match opened {
                Ok(egress) => egress,
                Err(error) => {
                    runtime.shutdown_background(); // A drop would block the caller's runtime.
                    return Err(error);
                }
            };
            let thread = std::thread::Builder::new().name("egress".to_owned());
            thread.spawn(move || runtime.block_on(egress.run())).map(drop)
        };
        spawn().map_err(Error::io("start", "the relay of pods' connections"))
    })
}

struct Egress {
    link: Arc<Link>,
    loopback: Link,
    connections: Connections,
    flows: Flows,
    cluster: Ipv4Net,
}

impl Egress {
    fn open(sockets: Sockets, cluster: Ipv4Net) -> io::Result<Self> {
        let link = Arc::new(Link::new(sockets.queues)?);
        let loopback = Link::new(vec![sockets.loopback])?;
        let relay = Relay {
            link: link.clone(),
            near_end: Link::new(vec![sockets.near])?,
            listeners: Listeners::default(),
        };
        Ok(Self {
            connections: Connections::new(relay, within_files(MAX_CONNECTIONS)),
            flows: Flows::new(link.clone(), within_files(MAX_FLOWS)),
            link,
            loopback,
            cluster,
        })
    }

    /// Never returns. A panic costs one packet or sweep.
    async fn run(mut self) {
        let (mut frame, mut turn) = (vec![0; MAX_FRAME_BYTES], 0);
        let (mut reset, mut loopback_turn) = ([0; MAX_RESET_BYTES], 0);
        let mut sweeps = tokio::time::interval(SWEEP_INTERVAL);
        sweeps.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_idle = self.connections.is_empty() && self.flows.is_empty();
            let round = async {
                tokio::select! {
                    received = self.link.receive(&mut frame, &mut turn) => match received {
                        Ok(length) => self.dispatch(&frame[..length]),
                        Err(error) => tracing::debug!(%error, "a packet of a pod is dropped"),
                    },
                    // For a connection that only the pod still knows, as after a restart of this process.
                    received = self.loopback.receive(&mut reset, &mut loopback_turn) => match received {
                        Ok(length) => self.link.send(&reset[..length]),
                        Err(error) => tracing::debug!(%error, "a reset for a pod is dropped"),
                    },
                    _ = sweeps.tick(), if !is_idle => self.sweep(),
                }
            };
            if let Err(error) = catch_panic(round).await {
                tracing::error!(%error, "the relay of pods' connections goes on");
            }
        }
    }

    fn dispatch(&mut self, frame: &[u8]) {
        let Some(packet) = Packet::parse(frame) else { return };
        let Some(target) = Target::of(packet.kind, packet.flow.destination, self.cluster) else {
            return self.link.send(&packet.quote().unreachable(Unreachable::Host));
        };
        match packet.kind {
            Kind::Tcp => self.connections.open(&packet, target),
            Kind::Udp | Kind::Echo => self.flows.take_from_pod(&packet, target, Instant::now()),
        }
    }

    fn sweep(&mut self) {
        let now = Instant::now();
        self.flows.sweep(now);
        super::origin::sweep(now);
        let refused = self.connections.sweep();
        if refused > 0 {
            let limit = within_files(MAX_CONNECTIONS);
            tracing::warn!(
                "{refused} connections of pods were reset: in rootless mode and on isolated nodes, pods have at most {limit} to the outside"
            );
        }
    }
}

fn within_files(limit: usize) -> usize {
    let files =
        sysconf(SysconfVar::OPEN_MAX).ok().flatten().and_then(|files| files.try_into().ok());
    files.map_or(limit, |files: usize| limit.min(files / SHARE_OF_FILES))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddrV4};

    use super::*;

    #[tokio::test]
    async fn egress_past_the_limit_resets_a_connection() {
        use crate::egress::packet::{ACK, Flow, RST, TCP_FLAGS, syn};

        let (queue, pods) = std::os::unix::net::UnixDatagram::pair().unwrap();
        pods.set_nonblocking(true).unwrap();
        queue.set_nonblocking(true).unwrap();
        let destination = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9);
        let [loopback, near] = [(); 2].map(|()| queue.try_clone().unwrap().into());
        let sockets = Sockets { queues: vec![queue.into()], loopback, near };
        let mut egress = Egress::open(sockets, "10.244.0.0/16".parse().unwrap()).unwrap();
        let flow = |port: u16| Flow {
            source: SocketAddrV4::new([10, 244, 0, 5].into(), port),
            destination,
        };

        // Nothing is awaited, so no connection is made, and none gives its place back.
        let last = within_files(16_384) as u16 + 1;
        // A repeated SYN takes no second place.
        for port in [1].into_iter().chain(1..=last) {
            let syn = syn(flow(port));
            egress.connections.open(&Packet::parse(&syn).unwrap(), Target::Address(destination));
        }
        let mut frame = [0; 128];
        let length = pods.recv(&mut frame).unwrap();
        let reset = Packet::parse(&frame[..length]).unwrap();
        assert_eq!((reset.flow, reset.payload()[TCP_FLAGS]), (flow(last).reversed(), RST | ACK));
        assert_eq!(egress.connections.sweep(), 1);
    }
}
