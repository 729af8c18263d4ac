//! Fault: network partitions.

use rand::RngExt;

use super::Environment;
use crate::chaos::cluster::ClusterError;
use crate::chaos::network::Node;

/// Milliseconds: long enough for an election on the side that can hold one.
const PARTITION: std::ops::Range<u64> = 2500..8000;

/// Draws a partition. Pairs are (from, to): packets in this direction are dropped.
fn draw(env: &mut Environment, leader: usize) -> (String, Vec<(Node, usize)>) {
    let slots = env.cluster.slots();
    let member = if env.rng.random() { leader } else { env.any() };
    let name = env.cluster.names(&[member]);
    let others = || slots.iter().copied().filter(move |slot| *slot != member);
    match env.rng.random_range(0..6) {
        0 => {
            let cuts = others().flat_map(|other| both(member, other)).collect();
            (format!("{name} cut off from the others"), cuts)
        }
        1 => {
            let count = env.tolerated().max(1);
            let minority = env.some(count);
            let majority = slots.iter().filter(|slot| !minority.contains(slot));
            let cuts = majority.flat_map(|one| minority.iter().flat_map(|two| both(*one, *two)));
            let cuts = cuts.collect();
            (format!("{} cut off as a minority", env.cluster.names(&minority)), cuts)
        }
        2 => {
            let cuts = others().map(|other| (Node::Member(member), other)).collect();
            (format!("{name} receives but cannot send"), cuts)
        }
        3 => {
            let cuts = others().map(|other| (Node::Member(other), member)).collect();
            (format!("{name} sends but cannot receive"), cuts)
        }
        4 => {
            let other = others().next().expect("there are others");
            let names = env.cluster.names(&[member, other]);
            (format!("{names} cut off from each other, not from the others"), both(member, other))
        }
        5 => {
            let cuts = vec![(Node::Clients, member)];
            (format!("{name} cut off from clients"), cuts)
        }
        _ => unreachable!("the range ends at 6"),
    }
}

fn both(one: usize, two: usize) -> Vec<(Node, usize)> {
    vec![(Node::Member(one), two), (Node::Member(two), one)]
}

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let leader = env.cluster.leader().await?;
    let (what, cuts) = draw(env, leader);
    for (from, to) in cuts {
        env.cluster.network.cut(from, to)?;
    }
    let held = env.hold(PARTITION).await;
    env.cluster.network.heal()?;
    let leading = env.cluster.names(&[leader]);
    Ok(format!("partition for {held:.1?} while {leading} leads: {what}"))
}
