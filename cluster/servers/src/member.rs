//! The server's member of the store: joining as a learner, promotion, handing over, going on alone.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use local::data_dir::store_path;
use run::up::directory::DataDir;
use store::{Config, Embedded, InitialMember, InitialState, Member, Store};

use crate::protocol::Applicant;
use crate::roster::{Roster, catch_up};
use crate::state::State;
use crate::{agent_tokens, join};

/// Servers that can join at the same time, abandoned attempts included. A further one replaces an unfinished join.
pub const MAX_LEARNERS: usize = 8;
const ATTEMPT_PAUSE: Duration = Duration::from_millis(100);
/// Interval of the log's reminder that the start is waiting.
const WAITING_NOTICE: Duration = Duration::from_secs(10);
const QUORUM_NOTICE: &str = "waiting for a majority of the servers, which must reach this one's --peer-port; if they \
    are permanently lost, see `coracle server recover --help`. If another server was restored or recovered, join that \
    one with another --data-dir";
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Opens the member. A new one joins through `contacts`, if there are any.
pub async fn open(
    mut config: Config,
    data_dir: &DataDir,
    own: &Applicant,
    contacts: &[String],
) -> anyhow::Result<Arc<Embedded>> {
    config.cluster.max_learners = MAX_LEARNERS;
    let state = State::read(data_dir.path())?;
    if state.has_no_vote && !contacts.is_empty() && Embedded::exists_in(&data_dir.store()) {
        // Its member may be gone, or known under an address that was wrong.
        let id = store::set_aside::member_id(&data_dir.store());
        if id.is_some() && id == state.joining_member {
            set_unjoined_aside(data_dir.path())?;
        } else {
            set_aside(data_dir.path(), "a join was not finished with this server's store")?;
        }
        tokio::time::sleep(join::RETRY_PAUSE).await;
    }
    let joins = !Embedded::exists_in(&data_dir.store()) && !contacts.is_empty();
    if joins || state.has_joined {
        // Also at later starts: a member that was killed before its first entry must not found a cluster.
        config.cluster.state = InitialState::Existing;
        config.cluster.initial =
            vec![InitialMember { name: own.name.clone(), peer_urls: config.peer_urls.clone() }];
    }
    if joins {
        return join::retry(contacts, async |server| {
            add(config.clone(), data_dir, own, server).await
        })
        .await;
    }
    local::service::data_disk::check_store(data_dir.path())?;
    let urls = config.peer_urls.clone();
    let store = Embedded::open(config).await.context("cannot open the store")?;
    let is_alone = *store.ready().borrow() && store.known_members().len() == 1;
    if !is_alone {
        ensure!(
            state.peer_url.is_empty() || urls.contains(&state.peer_url),
            "the other servers know this one as {}: start it with that --advertise-address and --peer-port, or keep this directory and join with another --data-dir and --replace {}",
            state.peer_url,
            own.name
        );
    } else if store.known_members()[0].peer_urls != urls {
        // `up` advertises loopback, and a restored member another host.
        store.member_update(store.member_id(), &urls).await?;
    }
    if is_alone && state.name.is_empty() {
        let roster = Roster(store.clone());
        agent_tokens::remember_release(&roster).await?;
        // The servers of a backup are not part of the restored cluster.
        roster.keep_only(&own.name).await?;
    }
    Ok(store)
}

async fn add(
    mut config: Config,
    data_dir: &DataDir,
    own: &Applicant,
    server: &str,
) -> anyhow::Result<Arc<Embedded>> {
    if !Embedded::exists_in(&data_dir.store()) {
        let peers = join::apply(server, &data_dir.kubeconfig(), own).await?.peers;
        State::update(data_dir.path(), |state| {
            (state.has_joined, state.has_no_vote) = (true, true)
        })?;
        let others =
            peers.into_iter().map(|peer_urls| InitialMember { name: String::new(), peer_urls });
        config.cluster.initial.extend(others);
    }
    let store = Embedded::open(config).await?;
    State::update(data_dir.path(), |state| state.joining_member = Some(store.member_id()))?;
    Ok(store)
}

/// Sets the stopped store aside, so that the next start joins as a new member.
pub fn set_aside(data_dir: &Path, reason: &str) -> anyhow::Result<()> {
    let kept = move_store(data_dir)?;
    tracing::warn!("{reason}; it is in {} now, and the server joins again", kept.display());
    Ok(())
}

/// As [`set_aside`], for the store of a member that never asked for its vote. It replaces the last such store, or a
/// service whose join keeps failing would fill the disk.
///
/// No other store may be deleted. This one has counted for no quorum, so each acknowledged write in it was on a
/// majority of the voters without it, and their stores are kept.
fn set_unjoined_aside(data_dir: &Path) -> anyhow::Result<()> {
    let kept = move_store(data_dir)?;
    let unjoined = kept.with_file_name(format!("{}unjoined", store::set_aside::PREFIX));
    // If that fails, so does the rename.
    let _ = std::fs::remove_dir_all(&unjoined);
    base::file::rename(&kept, &unjoined, base::file::Survives::PowerLoss)
        .with_context(|| format!("cannot move the store to {}", unjoined.display()))?;
    tracing::warn!(
        "the store of an unfinished join is in {} now, and the server joins again",
        unjoined.display()
    );
    Ok(())
}

fn move_store(data_dir: &Path) -> anyhow::Result<PathBuf> {
    // Without a store, a server that has joined never founds a cluster.
    State::update(data_dir, |state| state.has_joined = true)?;
    Ok(store::set_aside::move_store(&store_path(data_dir))?)
}

/// Returns once the member is part of its cluster, as a learner or a voter, and has caught up with a quorum.
pub async fn wait_for_quorum(store: &Embedded) {
    with_notices(QUORUM_NOTICE, async {
        let _ = store.ready().wait_for(|is_ready| *is_ready).await;
        while !catch_up(store).await {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    })
    .await;
}

/// Returns once the known member votes.
pub async fn become_voter(store: &Embedded) {
    with_notices(QUORUM_NOTICE, async {
        while store.is_learner() && store.member_promote(store.member_id()).await.is_err() {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    })
    .await;
}

/// Repeats `notice` in the log while it waits. Unbounded: other servers may start at any time.
pub async fn with_notices<T>(notice: &str, waiting: impl Future<Output = T>) -> T {
    let mut waiting = std::pin::pin!(waiting);
    loop {
        if let Ok(outcome) = tokio::time::timeout(WAITING_NOTICE, &mut waiting).await {
            return outcome;
        }
        tracing::warn!("{notice}");
    }
}

/// Gives Raft's leadership, and the virtual address with it, to one of the servers `to`.
pub async fn hand_over(store: &Embedded, to: &[String]) {
    let members = store.known_members();
    if let Some(next) =
        members.iter().find(|member| !member.is_learner && to.contains(&member.name))
    {
        // A follower is refused at once; after a timeout the others elect a leader.
        let _ = tokio::time::timeout(HANDOVER_TIMEOUT, store.move_leader(next.id)).await;
    }
}

/// The facts in the files of a stopped member.
pub struct Stopped {
    pub id: u64,
    pub members: Vec<Member>,
    /// The last revision that it knows to be committed.
    pub revision: i64,
    pub last_index: u64,
}

pub async fn read_stopped(data_dir: &Path, name: &str) -> anyhow::Result<Stopped> {
    // Without certificates it reaches no peer, and as an existing member it founds no cluster.
    let mut config =
        Config { data_dir: Some(store_path(data_dir)), name: name.to_owned(), ..Config::default() };
    config.cluster.state = InitialState::Existing;
    config.cluster.initial = vec![InitialMember { name: name.to_owned(), peer_urls: Vec::new() }];
    // A recovery keeps only a whole store, so the start must not leave its checks to a scrub.
    config.check_all_files = true;
    let store = Embedded::open(config).await.context("cannot open the store")?;
    let last_index = store.status().await.map_or(0, |status| status.raft_index);
    store.shutdown().await;
    let revision = store.current_revision();
    Ok(Stopped { id: store.member_id(), members: store.logged_members(), revision, last_index })
}

/// Opens the stopped member of a data directory as the only one.
pub async fn open_alone(data_dir: &Path, name: &str) -> anyhow::Result<Arc<Embedded>> {
    let mut config =
        Config { data_dir: Some(store_path(data_dir)), name: name.to_owned(), ..Config::default() };
    config.cluster.force_new = true;
    Embedded::open(config).await.context("cannot open the store as its only member")
}
