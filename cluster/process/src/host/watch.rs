//! The watch over the host's address and clock, one for each process.
//!
//! It polls: a look is a few system calls, needs no privilege, and cannot miss a change.

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant, SystemTime};

use kubelet_lite::node::host::HostState;
use local::address::{default_source, source_towards};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(2);
/// Difference between the two clocks that is a step; NTP slews far less in one interval.
const CLOCK_STEP: Duration = Duration::from_secs(5);
/// Time between two looks that is a pause of the process, and not just a busy host.
const PAUSE: Duration = Duration::from_secs(30);

pub type HostWatch = watch::Receiver<HostState>;

/// Rule for the node's address once the host has lost it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addressing {
    /// A flag has decided.
    Fixed,
    /// The default route's, or loopback while there is none: the whole cluster is on this host.
    Alone,
    /// The default route's, or the last one while there is none: other hosts have no use for loopback.
    WithOthers,
}

/// Watches for as long as there is a receiver. Needs a tokio runtime.
pub fn start(address: IpAddr, addressing: Addressing) -> HostWatch {
    follow(watch::Sender::new(HostState { address, time_jumps: 0 }), addressing)
}

/// As [`start`], for a caller that sets the address too.
pub fn follow(sender: watch::Sender<HostState>, addressing: Addressing) -> HostWatch {
    let receiver = sender.subscribe();
    base::task::spawn(run(sender, addressing));
    receiver
}

async fn run(sender: watch::Sender<HostState>, addressing: Addressing) {
    let mut last = (Instant::now(), SystemTime::now());
    while tokio::time::timeout(INTERVAL, sender.closed()).await.is_err() {
        let (now, old) = ((Instant::now(), SystemTime::now()), *sender.borrow());
        let mut new = old;
        if is_jump(now.0 - last.0, last.1, now.1) {
            tracing::info!("the host has slept or its clock was set");
            new.time_jumps += 1;
        }
        last = now;
        let is_held = source_towards(old.address) == Some(old.address);
        new.address = next_address(old.address, is_held, addressing, default_source);
        if new.address != old.address {
            tracing::info!("the node's address changes from {} to {}", old.address, new.address);
        }
        if new != old {
            client::https::reconnect();
            sender.send_replace(new);
        }
    }
}

/// An address stays while the host holds it, so that a VPN that takes the default route moves no node.
fn next_address(
    current: IpAddr,
    is_held: bool,
    addressing: Addressing,
    routed: impl FnOnce() -> Option<IpAddr>,
) -> IpAddr {
    match addressing {
        Addressing::Fixed => current,
        _ if is_held && !current.is_loopback() => current,
        Addressing::Alone => routed().unwrap_or(Ipv4Addr::LOCALHOST.into()),
        Addressing::WithOthers => routed().unwrap_or(current),
    }
}

/// `passed` is the monotonic time between the two readings of the wall clock.
fn is_jump(passed: Duration, before: SystemTime, now: SystemTime) -> bool {
    let step = now.duration_since(before + passed).unwrap_or_else(|back| back.duration());
    passed > PAUSE || step > CLOCK_STEP
}

/// Runs `work` until it ends by itself or by `stop`, and starts it anew whenever `key` changes.
pub async fn rerun<K: PartialEq, F: Future<Output = ()>>(
    mut host: HostWatch,
    key: fn(&HostState) -> K,
    stop: CancellationToken,
    work: impl Fn(HostState, CancellationToken) -> F,
) {
    while !stop.is_cancelled() {
        let (state, term) = (*host.borrow_and_update(), stop.child_token());
        let mut working = std::pin::pin!(work(state, term.clone()));
        let changed = async { host.wait_for(|now| key(now) != key(&state)).await.is_ok() };
        tokio::select! {
            () = &mut working => return,
            true = changed => term.cancel(),
        }
        working.await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_replaced_once_the_host_has_lost_it() {
        let (old, new, local) = ("198.51.100.1", "203.0.113.1", "127.0.0.1");
        let ip = |text: &str| text.parse::<IpAddr>().expect("an address");
        for (current, is_held, addressing, routed, wanted) in [
            (old, true, Addressing::Alone, Some(new), old),
            (old, true, Addressing::Alone, None, old),
            (old, false, Addressing::Alone, Some(new), new),
            (old, false, Addressing::Alone, None, local),
            (local, true, Addressing::Alone, Some(new), new),
            (old, false, Addressing::WithOthers, Some(new), new),
            (old, false, Addressing::WithOthers, None, old),
            (old, false, Addressing::Fixed, Some(new), old),
            (local, true, Addressing::Fixed, Some(new), local),
        ] {
            let next = next_address(ip(current), is_held, addressing, || routed.map(ip));
            assert_eq!(next, ip(wanted), "{current} {is_held} {addressing:?} {routed:?}");
        }
    }

    #[test]
    fn steps_sleeps_and_pauses_are_jumps() {
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        for (passed, now, jumps) in [
            (2, 10_002, false),
            (9, 10_009, false),
            (2, 10_000, false),
            (2, 17_202, true),
            (2, 2_802, true),
            (7200, 17_200, true),
        ] {
            assert_eq!(is_jump(Duration::from_secs(passed), at(10_000), at(now)), jumps, "{now}");
        }
    }
}
