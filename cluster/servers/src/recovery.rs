//! Servers without a quorum: the diagnosis for `list` and `remove`, and `coracle server recover`.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use base::file::{self, Survives};
use base::order::CollectOrdered;
use local::control_planes::{ControlPlane, IsolatedPlanes};
use local::data_dir::{lock, mark_replaced, store_path};
use local::files::cannot;
use run::up::tls::peer_client;
use store::membership::Census;
use store::{Embedded, Member};

use crate::member::{self, Stopped};
use crate::rebuild;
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
    go_on_alone(data_dir, name).await?;
    println!(
        "{name} is the only server now; start it, and join the others with new data directories. \
         Keep their old ones, which may have the only copy of later writes"
    );
    Ok(())
}

/// Makes the newest whole store of a stopped isolated cluster that of its first control plane, and the only one.
/// The others are set aside before that store gets a quorum of its own, so that no crash leaves two clusters.
pub async fn recover_isolated(planes: &IsolatedPlanes) -> anyhow::Result<()> {
    let first = &planes.first;
    let _lock = lock(&first.data_dir)?;
    ensure!(planes.is_founded(), "this cluster has no members yet: start it");
    let survivor = if planes.is_split() { first } else { choose_survivor(planes).await? };
    if survivor.name != first.name {
        let own = store_path(&first.data_dir);
        require_movable(&survivor.data_dir)?;
        let source = store_path(&survivor.data_dir);
        if own.exists() {
            require_movable(&first.data_dir)?;
            // Into the store that takes its place.
            let aside = store::set_aside::next_path(&source);
            file::rename(&own, &aside, Survives::PowerLoss).with_context(cannot("move", &own))?;
            let aside = own.join(aside.file_name().unwrap_or_default());
            println!("the former store of {} is in {}", first.name, aside.display());
        }
        // First, or the next start might set the only store aside.
        State::update(&first.data_dir, |state| state.has_no_vote = false)?;
        file::rename(&source, &own, Survives::PowerLoss).with_context(cannot("move", &source))?;
    }
    for line in planes.set_others_aside()? {
        println!("{line}");
    }
    go_on_alone(&first.data_dir, &first.name).await?;
    println!(
        "the cluster has the state of {} now; start it, and the other control planes are rebuilt. \
         Keep their former stores, which may have the only copy of later writes",
        survivor.name
    );
    Ok(())
}

/// A rename fails for a mount point, and would leave the disk behind a link unused.
fn require_movable(data_dir: &Path) -> anyhow::Result<()> {
    let store = store_path(data_dir);
    let found = store.symlink_metadata()?;
    ensure!(
        found.is_dir() && found.dev() == data_dir.metadata()?.dev(),
        "{} is a link or has a disk of its own; check that disk, move the directory's content away, \
         and try again",
        store.display()
    );
    Ok(())
}

async fn choose_survivor(planes: &IsolatedPlanes) -> anyhow::Result<&ControlPlane> {
    let mut whole = Vec::new();
    for plane in planes.all().filter(|plane| Embedded::exists_in(&store_path(&plane.data_dir))) {
        match member::read_stopped(&plane.data_dir, &plane.name).await {
            Ok(stopped) if stopped.members.is_empty() => {}
            Ok(stopped) => whole.push((plane, stopped)),
            Err(error) if rebuild::is_damage(&error) => {
                println!("the store of {} is damaged", plane.name);
            }
            Err(error) => return Err(error.context(format!("node {}", plane.name))),
        }
    }
    // Of equal ones, the earliest wins.
    let newest = whole.iter().rev().max_by_key(|(_, store)| (store.revision, store.last_index));
    let (survivor, newest) = newest.context(
        "no control plane has a whole store; restore a backup, or see `coracle salvage --help`",
    )?;
    let voters = newest.members.iter().filter(|member| !member.is_learner);
    let is_whole = |voter: &&Member| whole.iter().any(|(_, store)| store.id == voter.id);
    let left = voters.clone().filter(is_whole).count();
    let all = voters.count();
    ensure!(
        all == 1 || left <= all / 2,
        "{left} of {all} control planes have a whole store, which is a quorum. Nothing was changed: \
         start the cluster, and it rebuilds the stores that are damaged or missing"
    );
    Ok(survivor)
}

async fn go_on_alone(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    // First, or the next start might set the only store aside.
    State::update(data_dir, |state| state.has_no_vote = false)?;
    mark_replaced(&store_path(data_dir))?;
    let store = member::open_alone(data_dir, name).await?;
    let forgotten = Roster(store.clone()).keep_only(name).await;
    store.shutdown().await;
    forgotten?;
    State::update(data_dir, |state| {
        if !state.others.is_empty() {
            state.abandoned = std::mem::take(&mut state.others);
        }
        state.is_removed = false;
    })
}

async fn check_others_are_lost(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    let Stopped { id: own, members, .. } = member::read_stopped(data_dir, name).await?;
    ensure!(
        !members.is_empty(),
        "the store of {} has received no data; recover another server",
        data_dir.display()
    );
    let others = members.iter().filter(|member| member.id != own);
    let urls = others.flat_map(|member| member.peer_urls.clone()).collect_set();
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
