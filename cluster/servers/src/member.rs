//! The server's member of the store: joining as a learner, promotion, handing over, going on alone.

use std::path::Path;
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
/// The store of a join that did not finish, kept until that happens again.
const UNJOINED_STORE: &str = local::data_dir::Entry::UnjoinedStore.name();
const ATTEMPT_PAUSE: Duration = Duration::from_millis(100);
/// Interval of the log's reminder that the start is waiting.
const WAITING_NOTICE: Duration = Duration::from_secs(10);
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
        set_aside(data_dir.path(), UNJOINED_STORE)?;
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
    Ok(Embedded::open(config).await?)
}

/// Renames the stopped store to `name`, in place of an earlier one. Only for a store whose writes the
/// others have.
pub fn set_aside(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    let former = data_dir.join(name);
    // If that fails, so does the rename.
    let _ = std::fs::remove_dir_all(&former);
    base::file::rename(&store_path(data_dir), &former, base::file::Survives::PowerLoss)
        .with_context(|| format!("cannot move the store to {}", former.display()))
}

/// Returns once the member is part of its cluster, as a learner or a voter, and has caught up with a quorum.
pub async fn wait_for_quorum(store: &Embedded) {
    with_notices(async {
        let _ = store.ready().wait_for(|is_ready| *is_ready).await;
        while !catch_up(store).await {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    })
    .await;
}

/// Returns once the known member votes.
pub async fn become_voter(store: &Embedded) {
    with_notices(async {
        while store.is_learner() && store.member_promote(store.member_id()).await.is_err() {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    })
    .await;
}

/// Unbounded: other servers may start at any time.
async fn with_notices(waiting: impl Future<Output = ()>) {
    let mut waiting = std::pin::pin!(waiting);
    while tokio::time::timeout(WAITING_NOTICE, &mut waiting).await.is_err() {
        tracing::warn!(
            "waiting for a majority of the servers, which must reach this one's --peer-port; if they are permanently lost, see `coracle server recover --help`"
        );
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
