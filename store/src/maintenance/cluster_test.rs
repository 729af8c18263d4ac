//! Tests of maintenance in clusters of several members.

use std::path::Path;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use super::LeaseCheckpoints;
use super::maintenance_test::{put, raised};
use crate::command::Command;
use crate::mvcc::Machine;
use crate::peer::memory::Memory;
use crate::peer::testing::{TestCluster, Transport, eventually, until};
use crate::server::testing::Served;
use crate::*;

/// A cluster of three with changed configurations.
async fn three(on_disk: bool, change: impl Fn(&mut Config)) -> TestCluster {
    let wires = Transport::Memory(Memory::default());
    let mut cluster = TestCluster::prepare(3, wires, on_disk).await;
    for member in &mut cluster.members {
        change(&mut member.config);
    }
    cluster.open_all().await;
    cluster
}

/// Changes one member's state, as damaged memory would.
fn damage(store: &Embedded) {
    let identity = store.published.identity;
    let state = store.published.state.load_full();
    let mut machine = Machine::new(identity, mvcc::State::default());
    while machine.state().revision < state.revision {
        machine.apply(1, Command::Put(put("damaged", 1)));
    }
    store.published.state.store(Arc::new(machine.state().clone()));
}

#[tokio::test(start_paused = true)]
async fn a_damaged_member_is_found_by_the_leader() {
    let mut cluster = three(false, |config| {
        config.maintenance.corrupt_check_time = Duration::from_millis(300);
    })
    .await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    cluster.store(leader).put(put("a", 10)).await.expect("a put is accepted");
    let revision = cluster.store(leader).current_revision();
    until("the follower", || cluster.store(follower).current_revision() == revision).await;
    damage(cluster.store(follower));
    let alarm = Alarm { kind: AlarmKind::Corrupt, member_id: cluster.id(follower) };
    until("the alarm", || raised(cluster.store(leader)) == [alarm]).await;
    let refused = cluster.store(leader).put(put("a", 10)).await;
    assert_eq!(refused, Err(Error::Corrupt));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_leader_is_outvoted_by_default() {
    let mut cluster = three(false, |_| {}).await;
    let leader = cluster.leader().await;
    let store = cluster.store(leader);
    store.put(put("a", 10)).await.expect("a put is accepted");
    // The members publish their URLs first, which would undo the damage.
    let half = store.config.maintenance.corrupt_check_time / 2;
    tokio::time::sleep(half).await;
    damage(store);
    tokio::time::sleep(half).await;
    let alarm = Alarm { kind: AlarmKind::Corrupt, member_id: cluster.id(leader) };
    until("the alarm", || raised(store) == [alarm]).await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn new_leaders_and_installed_snapshots_raise_no_alarm() {
    let often = Duration::from_millis(20);
    let mut cluster = three(true, |config| {
        config.maintenance.corrupt_check_time = often;
        config.maintenance.compact_hash_check = Some(often);
    })
    .await;
    for _ in 0..3 {
        let away = cluster.leader().await;
        cluster.stop(away).await;
        let leader = cluster.leader().await;
        let store = Arc::clone(cluster.store(leader));
        for key in ["a", "b", "a", "c"] {
            store.put(put(key, 2000)).await.expect("a put is accepted");
            let delete = DeleteRangeRequest { range: KeyRange::single("b"), prev_kv: false };
            store.delete_range(delete).await.expect("a deletion is accepted");
            tokio::time::sleep(often).await;
        }
        let revision = store.current_revision();
        store.compact(revision - 3).await.expect("the store compacts");
        store.defragment().await.expect("the log is purged");
        cluster.open(away).await.expect("the member opens");
        cluster.members[away].ready().await;
        until("the snapshot", || cluster.store(away).current_revision() == revision).await;
        assert_eq!(store.check_latest(store.as_ref(), None).await, Ok(None));
        assert_eq!(raised(&store), []);
    }
    cluster.stop_all().await;
}

/// The initial check passes on members that start one after the other, and on one that restarts.
#[tokio::test(start_paused = true)]
async fn members_that_are_alike_serve() {
    let mut cluster = three(true, |config| config.maintenance.initial_corrupt_check = true).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    cluster.store(leader).put(put("a", 10)).await.expect("a put is accepted");
    cluster.stop(follower).await;
    cluster.open(follower).await.expect("the member opens");
    cluster.members[follower].ready().await;
    let store = cluster.store(follower);
    assert_eq!(store.check_initially(store.as_ref()).await, Ok(()));
    let mut differing = Ok(());
    for _ in 0..100 {
        // The leader applies other changes meanwhile (the restarted member publishes its URLs),
        // which repair the damage.
        damage(cluster.store(leader));
        differing = store.check_initially(store.as_ref()).await;
        if differing.is_err() {
            break;
        }
    }
    assert_eq!(differing, Err(vec![cluster.id(leader)]));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn one_full_member_raises_nospace_for_all() {
    let mut cluster = three(false, |config| config.maintenance.quota_bytes = 64 << 10).await;
    let follower = cluster.follower().await;
    let mut refused = None;
    for _ in 0..100 {
        if let Err(error) = cluster.store(follower).put(put("a", 1024)).await {
            refused = Some(error);
            break;
        }
    }
    assert_eq!(refused, Some(Error::NoSpace));
    let alarm = Alarm { kind: AlarmKind::NoSpace, member_id: cluster.id(follower) };
    assert_eq!(raised(cluster.store(follower)), [alarm]);
    for number in 0..3 {
        until("the alarm", || raised(cluster.store(number)).contains(&alarm)).await;
        assert_eq!(cluster.store(number).put(put("b", 1)).await, Err(Error::NoSpace));
    }
    let leader = cluster.leader().await;
    let revision = cluster.store(leader).current_revision();
    cluster.store(leader).compact(revision).await.expect("the store compacts");
    for number in 0..3 {
        until("the end of the alarm", || raised(cluster.store(number)).is_empty()).await;
    }
    cluster.store(follower).put(put("b", 1024)).await.expect("there is space again");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_full_cluster_takes_cleanups_up_to_an_allowance_while_all_members_answer() {
    let mut cluster = three(false, |config| config.wal_segment_bytes = 64 << 10).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let store = Arc::clone(cluster.store(follower));
    let alarm = Alarm { kind: AlarmKind::NoSpace, member_id: 0 };
    let set = async |raise| store.propose(Command::Alarm { raise, alarm }).await.expect("set");
    let txn = || Txn { success: vec![RequestOp::Put(put("mark", 7000))], ..Txn::default() };
    for _ in 0..2 {
        set(true).await;
        assert_eq!(store.txn(txn()).await, Err(Error::NoSpace));
        store.cleanup(txn()).await.expect("within the allowance");
        let revision = store.cleanup(txn()).await.expect("within the allowance").header.revision;
        assert_eq!(store.cleanup(txn()).await, Err(Error::NoSpace));
        for number in 0..3 {
            until("the cleanups", || cluster.store(number).current_revision() == revision).await;
        }
        set(false).await;
    }
    set(true).await;
    cluster.stop(3 - leader - follower).await;
    assert_eq!(store.cleanup(txn()).await, Err(Error::NoSpace));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_goes_by_checkpoints() {
    let interval = Duration::from_secs(1);
    let mut cluster = three(false, |config| {
        config.maintenance.lease_checkpoints = LeaseCheckpoints { enabled: true, interval };
    })
    .await;
    let leader = cluster.leader().await;
    cluster.store(leader).lease_grant(1, 600).await.expect("a lease is granted");
    cluster.store(leader).lease_grant(2, 600).await.expect("a lease is granted");
    let noted = |number: usize, id| {
        let state = cluster.store(number).published.state.load();
        state.lease(id).map(|lease| lease.remaining_ttl).filter(|left| *left > 0 && *left < 600)
    };
    for number in 0..3 {
        eventually("a checkpoint", || noted(number, 1)).await;
        eventually("a checkpoint", || noted(number, 2)).await;
    }
    let follower = cluster.follower().await;
    cluster.store(follower).lease_keep_alive(2).await.expect("the lease is renewed");
    cluster.kill(leader).await;
    let leader = cluster.leader().await;
    let mut left = Vec::new();
    for id in [1, 2] {
        let lease = cluster.store(leader).lease_time_to_live(id, false).await;
        left.push(lease.expect("the lease is alive").ttl);
    }
    // An election timeout is half a second here.
    assert!(left[0] < 600 && left[1] <= 600 && left[0] <= left[1], "{left:?}");
    cluster.stop_all().await;
}

/// A disk that can be made to hang.
#[derive(Clone, Debug, Default)]
struct HangingDisk(Arc<(Mutex<bool>, Condvar)>);

impl HangingDisk {
    fn set_hanging(&self, hanging: bool) {
        *self.0.0.lock().expect("no test panics while it holds the disk") = hanging;
        self.0.1.notify_all();
    }

    fn wait(&self) {
        let hanging = self.0.0.lock().expect("no test panics while it holds the disk");
        drop(self.0.1.wait_while(hanging, |hanging| *hanging));
    }
}

#[derive(Debug)]
struct HangingFile(Box<dyn DiskFile>, HangingDisk);

impl Disk for HangingDisk {
    fn create(&self, path: &Path, length: u64) -> std::io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(HangingFile(OsDisk.create(path, length)?, self.clone())))
    }

    fn open(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(HangingFile(OsDisk.open(path)?, self.clone())))
    }

    fn remove(&self, path: &Path) -> std::io::Result<()> {
        OsDisk.remove(path)
    }
}

impl DiskFile for HangingFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> std::io::Result<()> {
        self.1.wait();
        self.0.write_at(bytes, offset)
    }

    fn sync(&self) -> std::io::Result<()> {
        self.1.wait();
        self.0.sync()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_hanging_disk_is_replaced() {
    let disks: Vec<HangingDisk> = (0..3).map(|_| HangingDisk::default()).collect();
    let wires = Transport::Memory(Memory::default());
    let mut cluster = TestCluster::prepare(3, wires, true).await;
    for (member, disk) in cluster.members.iter_mut().zip(&disks) {
        member.config.disk = Arc::new(disk.clone());
    }
    cluster.open_all().await;
    let hanging = cluster.leader().await;
    cluster.store(hanging).put(put("a", 1)).await.expect("a put is accepted");
    let others: Vec<usize> = (0..3).filter(|number| *number != hanging).collect();
    disks[hanging].set_hanging(true);
    // A write for the disk to hang at. Its outcome does not matter.
    let store = Arc::clone(cluster.store(hanging));
    let writing = tokio::spawn(async move { store.put(put("b", 1)).await });
    eventually("another leader", || {
        others.iter().find(|number| cluster.store(**number).is_leader())
    })
    .await;
    cluster.store(others[0]).put(put("c", 1)).await.expect("a put is accepted");
    disks[hanging].set_hanging(false);
    drop(writing.await);
    let revision = cluster.store(others[0]).current_revision();
    until("the member that hung", || cluster.store(hanging).current_revision() >= revision).await;
    assert!(cluster.store(hanging).published.space.stalls() > 0);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_hanging_log_holds_neither_the_only_worker_nor_the_connection() {
    let dir = crate::scratch::in_memory();
    let disk = HangingDisk::default();
    let config = Config {
        data_dir: Some(dir.path().into()),
        disk: Arc::new(disk.clone()),
        ..Config::default()
    };
    let served = Served::with(config).await;
    let client = served.connect().await;
    client.put(put("a", 1)).await.expect("a put is accepted");
    let log = served.store.disk.as_ref().expect("it has files").wal.disk_watch();
    until("an idle log", || log.busy_for().is_none()).await;

    disk.set_hanging(true);
    let writer = Arc::clone(&client);
    let writing = tokio::spawn(async move { writer.put(put("b", 1)).await });
    until("the write", || log.busy_for().is_some()).await;
    let unsynced = RangeRequest { range: KeyRange::single("b"), ..RangeRequest::default() };
    assert_eq!(client.range(unsynced).await.expect("a read is answered").count, 0);
    assert_eq!(served.get("/livez").await.0, 200);
    assert!(!writing.is_finished());

    disk.set_hanging(false);
    writing.await.expect("the task ends").expect("the put is accepted");
    served.stop().await;
}
