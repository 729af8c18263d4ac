//! Servers without a quorum: the diagnosis for `list` and `remove`, and `coracle server recover`.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use local::data_dir::{lock, store_path};
use run::up::tls::peer_client;
use store::membership::Census;
use store::{Embedded, Member};

use crate::member;
use crate::roster::Roster;
use crate::state::State;

/// Explains a lost quorum by what this directory's server says on its peer port, which stays open.
/// `None` if the server does not run, or a majority is within reach.
pub async fn diagnosis(data_dir: &Path) -> Option<String> {
    let own = State::read(data_dir).ok()?.peer_url;
    let tls = peer_client(&data_dir.join("pki")).ok().filter(|_| !own.is_empty())?;
    let census = Census::take(Vec::new(), [own].into(), tls).await;
    if census.members().is_empty() || census.quorum().is_some() {
        return None;
    }
    let voters = census.members().iter().filter(|member| !member.is_learner);
    let (running, lost): (Vec<_>, Vec<_>) = voters.partition(|voter| census.has_reached(voter));
    Some(format!(
        "the servers have no quorum, so none can be added or removed. Running: {}. Unreachable: {}. \
         Start those again; if they are permanently lost, stop the others and run \
         `coracle server recover` on one",
        shown(&running),
        shown(&lost)
    ))
}

/// Makes the stopped server `name` the only one, unless the others can go on without it.
pub async fn recover(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    let _lock = lock(data_dir)?;
    ensure!(
        Embedded::exists_in(&store_path(data_dir)),
        "{} has no store to recover",
        data_dir.display()
    );
    check_others_are_lost(data_dir, name).await?;
    // First, or the next start might set the only store aside.
    State::update(data_dir, |state| state.has_no_vote = false)?;
    let store = member::open_alone(data_dir, name).await?;
    let forgotten = Roster(store.clone()).keep_only(name).await;
    store.shutdown().await;
    forgotten?;
    State::update(data_dir, |state| (state.others, state.is_removed) = (Vec::new(), false))?;
    println!(
        "{name} is the only server now; start it, and join the others with new data directories. \
         Keep their old ones, which may have the only copy of later writes"
    );
    Ok(())
}

async fn check_others_are_lost(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    let (own, members) = member::read_members(data_dir, name).await?;
    ensure!(
        !members.is_empty(),
        "the store of {} has received no data; recover another server",
        data_dir.display()
    );
    let others = members.iter().filter(|member| member.id != own);
    let urls: BTreeSet<String> = others.flat_map(|member| member.peer_urls.clone()).collect();
    if urls.is_empty() {
        return Ok(());
    }
    let tls = peer_client(&data_dir.join("pki")).context("cannot ask the other servers")?;
    let census = Census::take(members, urls, tls).await;
    if let Some(quorum) = census.quorum() {
        bail!(
            "a quorum of the other servers is reachable, and may have writes that {name} lacks: {}. \
             Nothing was changed: start {name} as it is, or stop those servers to give their writes up",
            shown(&quorum)
        );
    }
    Ok(())
}

fn shown(members: &[&Member]) -> String {
    let each = members.iter().map(|one| format!("{} ({})", one.name, one.peer_urls.join(" ")));
    each.collect::<Vec<_>>().join(", ")
}
