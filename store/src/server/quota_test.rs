//! Test of a cluster whose members have different quotas.

use crate::peer::testing::{TestCluster, Transport, until};
use crate::{Alarm, AlarmKind, Error, PutRequest, Store};

const QUOTA: i64 = 64 << 10;

/// As in etcd, the member that applies beyond its quota raises the alarm, whoever took the write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_a_smaller_quota_raises_the_alarm_for_all() {
    let mut cluster = TestCluster::prepare(3, Transport::Memory(Default::default()), false).await;
    cluster.members[0].config.maintenance.quota_bytes = QUOTA;
    cluster.open_all().await;
    let put = |bytes: usize| {
        let value = vec![0; bytes].into();
        PutRequest { key: "a".into(), value, ..PutRequest::default() }
    };
    cluster.store(0).put(put(1024)).await.expect("there is space");
    cluster.store(1).put(put(QUOTA as usize)).await.expect("this member has space");
    let alarm = Alarm { kind: AlarmKind::NoSpace, member_id: cluster.id(0) };
    for member in 0..3 {
        until("the alarm is raised", || {
            cluster.store(member).published.state.load().side.alarms.has(alarm)
        })
        .await;
        let refused = cluster.store(member).put(put(1024)).await.expect_err("it takes space");
        assert_eq!(refused, Error::NoSpace, "member {member}");
    }
    cluster.stop_all().await;
}
