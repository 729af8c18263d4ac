//! The state in one member's files, and whether it is that of the cluster.
//!
//! Only the sole voter is known to have every write. Any other member may have missed some, even if no peer
//! answers: the others may run beyond a partition, or may have stopped later.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use local::data_dir::{self, Entry};
use local::files::{self, cannot};
use local::janitor::Scratch;
use local::wait;
use run::up::tls::peer_client;
use store::membership::Census;
use store::snapshot::SnapshotFormat;
use store::{Embedded, InitialMember, InitialState, Member};

/// A private copy of a member's log and snapshots.
pub struct StoreCopy {
    copy: Scratch,
    original: PathBuf,
}

/// The members that a store knows.
pub struct Membership {
    own: u64,
    members: Vec<Member>,
}

impl StoreCopy {
    /// The copy of a running member is what a crash would leave. For that, the mark of what is synced is read
    /// before the log, and the log before the snapshots that let it shrink.
    pub fn take(data_dir: &Path) -> anyhow::Result<Self> {
        let original = data_dir::store_path(data_dir);
        anyhow::ensure!(
            Embedded::exists_in(&original),
            "{} has none; with an external etcd the cluster must run",
            data_dir.display()
        );
        let copy = files::scratch()?;
        for directory in ["", "wal", "snap"] {
            copy_files(&original.join(directory), &copy.path().join(directory))?;
        }
        Ok(Self { copy, original })
    }

    pub fn membership(&self) -> anyhow::Result<Membership> {
        // Without certificates it reaches no peer, and as an existing member it founds no cluster.
        let mut config = store::Config::default();
        config.cluster.state = InitialState::Existing;
        config.cluster.initial =
            vec![InitialMember { name: config.name.clone(), peer_urls: Vec::new() }];
        self.with_store(config, |store, _| {
            Ok(Membership { own: store.member_id(), members: store.logged_members() })
        })
    }

    /// Removes the peers from the copy, because a member reads without them only then.
    pub fn save(self, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
        let mut config = store::Config::default();
        config.cluster.force_new = true;
        self.with_store(config, |store, runtime| {
            let mut fill = |file: &mut File| runtime.block_on(stream(store, format, file));
            files::replace(file, files::PRIVATE, &mut fill)
        })
    }

    fn with_store<T>(
        &self,
        mut config: store::Config,
        work: impl FnOnce(&Arc<Embedded>, &wait::Runtime) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        config.data_dir = Some(self.copy.path().into());
        // Its warning about a new cluster would read as one about the original.
        let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
        let runtime = wait::runtime()?;
        let store = self.open(config, &runtime)?;
        let outcome = work(&store, &runtime);
        runtime.block_on(store.discard());
        outcome
    }

    /// sled is copied only if the other files are damaged: a start then needs it to salvage them.
    fn open(
        &self,
        config: store::Config,
        runtime: &wait::Runtime,
    ) -> anyhow::Result<Arc<Embedded>> {
        let damage = match runtime.block_on(Embedded::open(config.clone())) {
            Err(error) if error.is_damage() => error.without_advice(),
            opened => return Ok(opened?),
        };
        let original = self.original.to_string_lossy();
        let damage = damage.replace(&*self.copy.path().to_string_lossy(), &original);
        copy_tree(&self.original.join("sled"), &self.copy.path().join("sled"))?;
        let store = match runtime.block_on(Embedded::open(config)) {
            Err(error) if error.is_damage() => {
                anyhow::bail!(
                    "{damage}; `coracle salvage --data-dir {original}` shows what can be kept"
                )
            }
            opened => opened?,
        };
        eprintln!("warning: {damage}; the store's other files have every write");
        Ok(store)
    }
}

impl Membership {
    pub fn is_sole_voter(&self) -> bool {
        let voters = self.members.iter().filter(|member| !member.is_learner);
        voters.map(|voter| voter.id).eq([self.own])
    }

    /// The names of other members that run, if they can write without this one.
    pub fn quorum_of_others(self, data_dir: &Path) -> Option<Vec<String>> {
        let others = self.members.iter().filter(|member| member.id != self.own);
        let urls = others.flat_map(|member| member.peer_urls.clone()).collect();
        let census = census(data_dir, self.members, urls)?;
        Some(census.quorum()?.iter().map(|member| member.name.clone()).collect())
    }
}

/// True if the running server of a directory answers on its peer port, and most of its voters do not.
pub fn lacks_quorum(data_dir: &Path) -> bool {
    let state = servers::State::read(data_dir).ok().filter(|_| data_dir::is_server(data_dir));
    let census = state.and_then(|state| census(data_dir, Vec::new(), vec![state.peer_url]));
    census.is_some_and(|census| !census.members().is_empty() && census.quorum().is_none())
}

/// Writes a snapshot of the store in a `replaced-TIME`.
pub fn save_replaced(directory: &Path, file: &Path) -> anyhow::Result<()> {
    StoreCopy::take(directory)?.save(file, SnapshotFormat::Coracle)
}

fn census(data_dir: &Path, known: Vec<Member>, urls: Vec<String>) -> Option<Census> {
    let tls = peer_client(&Entry::Pki.at(data_dir)).ok()?;
    Some(wait::runtime().ok()?.block_on(Census::take(known, urls.into_iter().collect(), tls)))
}

async fn stream(store: &Embedded, format: SnapshotFormat, file: &mut File) -> anyhow::Result<()> {
    let mut snapshot = store.snapshot_as(format).await?;
    while let Some(piece) = snapshot.next().await {
        file.write_all(&piece?)?;
    }
    Ok(())
}

fn copy_tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    copy_files(from, to)?;
    for name in files::names(from)? {
        if from.join(&name).symlink_metadata().is_ok_and(|entry| entry.is_dir()) {
            copy_tree(&from.join(&name), &to.join(&name))?;
        }
    }
    Ok(())
}

fn copy_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    files::private_directory(to)?;
    for name in files::names(from)? {
        let file = from.join(&name);
        if file.is_file() {
            fs::copy(&file, to.join(name)).with_context(cannot("copy", &file))?;
        }
    }
    Ok(())
}
