//! The plan of a run, drawn from the seed: duration, cluster size, load, and rates of faults.

use base::memory::Budget;

use super::member::Settings;
use super::network::{Conditions, MILLI, Nanos};
use super::random::Random;
use super::returns::Returning;

/// Rates of the faults, per simulated second.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rates {
    pub kill: f64,
    pub power_loss: f64,
    /// Power loss during a write.
    pub power_loss_at_write: f64,
    /// Kill during a write.
    pub kill_at_write: f64,
    pub total_power_loss: f64,
    pub sync_error: f64,
    pub disk_full: f64,
    pub slow_disk: f64,
    pub freeze: f64,
    pub isolate: f64,
    pub cut_one_way: f64,
    pub heal: f64,
    pub stop_in_order: f64,
    pub move_leader: f64,
    pub change_members: f64,
    /// Bits flip in the file of values of a running member.
    pub rot: f64,
    /// That file is zeroed or cut.
    pub failed_write_back: f64,
    pub slow_link: f64,
    /// A follower builds a snapshot while it installs another.
    pub snapshot_race: f64,
    /// A member starts with an empty disk, or with the directory of an earlier cluster.
    pub lost_disk: f64,
}

/// The plan of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub members: usize,
    pub clients: u64,
    pub watchers: u64,
    pub keys: u64,
    pub lasts: Nanos,
    /// Length of a step in simulated time.
    pub step: Nanos,
    pub conditions: Conditions,
    pub rates: Rates,
    pub settings: Settings,
    /// Greatest deviation of clock rates, in thousandths.
    pub drift: u64,
    /// Greatest regular duration of a disk write.
    pub disk_takes: Nanos,
    /// Greatest pause of a client between requests, in milliseconds.
    pub pause_ms: u64,
    /// True if the cluster idles before the last reads, so that its leases expire.
    pub idles: bool,
    /// True if a follower must catch up over a slow link before the last reads.
    pub ends_with_slow_link: bool,
    /// True if an earlier cluster has run with the same flags, whose directories return.
    pub has_former_cluster: bool,
    /// The fault of a second cluster, which runs after the first.
    pub returning: Option<Returning>,
}

/// Smallest and greatest rate of an enabled fault, per second.
const MIN_RATE: f64 = 0.1;
const MAX_RATE: f64 = 1.2;

/// The rate of a fault that is enabled in this `share` of the seeds.
fn draw_rate(random: &mut Random, share: f64) -> f64 {
    if !random.happens(share) {
        return 0.0;
    }
    MIN_RATE + (MAX_RATE - MIN_RATE) * (random.within(0..1000) as f64 / 1000.0)
}

impl Plan {
    /// Draws the plan of `seed`. Every seed enables only some of the faults, so that each also
    /// occurs without the others.
    pub fn of(seed: u64, members: Option<usize>) -> Self {
        let mut random = Random::of(seed, "storm");
        let chosen = *random.pick(&[3, 3, 5]).expect("there are some");
        let (mut values, mut transfers) =
            (Random::of(seed, "values"), Random::of(seed, "transfers"));
        let mut disks = Random::of(seed, "disks");
        let mut rate = |share: f64| draw_rate(&mut random, share);
        let rates = Rates {
            kill: rate(0.4),
            power_loss: rate(0.4),
            power_loss_at_write: rate(0.5),
            kill_at_write: rate(0.35),
            total_power_loss: rate(0.25) / 3.0,
            sync_error: rate(0.2),
            disk_full: rate(0.15) / 2.0,
            slow_disk: rate(0.25),
            freeze: rate(0.25),
            isolate: rate(0.4),
            cut_one_way: rate(0.35),
            heal: 0.8,
            stop_in_order: rate(0.2),
            move_leader: rate(0.25),
            change_members: rate(0.25) / 2.0,
            rot: draw_rate(&mut values, 0.3),
            failed_write_back: draw_rate(&mut values, 0.3),
            slow_link: draw_rate(&mut transfers, 0.2) / 2.0,
            snapshot_race: draw_rate(&mut transfers, 0.3),
            lost_disk: draw_rate(&mut disks, 0.2),
        };
        let spiky = random.happens(0.4);
        let conditions = Conditions {
            delay: random.magnitude(MILLI / 5..8 * MILLI),
            spikes: if spiky { 0.02 } else { 0.0 },
            spike: random.magnitude(20 * MILLI..600 * MILLI),
            losses: if random.happens(0.4) { random.within(1..40) as f64 / 1000.0 } else { 0.0 },
            repeats: if random.happens(0.5) { 0.05 } else { 0.0 },
        };
        Self {
            members: members.unwrap_or(chosen),
            clients: random.within(2..7),
            watchers: random.within(1..4),
            keys: random.within(3..12),
            lasts: random.within(4_000..12_000) * MILLI,
            step: *random.pick(&[2 * MILLI, 4 * MILLI, 8 * MILLI]).expect("there are some"),
            conditions,
            rates,
            settings: Settings {
                snapshot_count: random.magnitude(15..400),
                catchup_entries: random.magnitude(1..100),
                memory_budget: Budget::from_bytes(
                    Random::of(seed, "memory").magnitude(64..400_000) as usize,
                ),
            },
            drift: if random.happens(0.4) { random.within(10..250) } else { 0 },
            disk_takes: random.magnitude(MILLI / 10..6 * MILLI),
            pause_ms: random.magnitude(1..60),
            idles: random.happens(0.15),
            ends_with_slow_link: transfers.happens(0.25),
            has_former_cluster: rates.lost_disk > 0.0 && disks.happens(0.3),
            returning: Returning::draw(&mut Random::of(seed, "returning")),
        }
    }
}
