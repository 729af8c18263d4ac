//! The `etcdserverpb.Maintenance` service: status, alarms, snapshots, hashes, leadership transfer,
//! downgrades.

use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::maintenance_server::Maintenance;
use tonic::{Request, Response, Status};

use super::access::{Access, Answer, Caller, Messages};
use super::http::{alarm_name, cluster_version};
use super::{convert, downgrade};
use crate::Error;
use crate::command::Command;
use crate::{Alarm, AlarmKind, Store as _};

pub(super) struct MaintenanceService(pub Access);

/// An alarm as a protobuf message.
fn alarm_member(alarm: Alarm) -> pb::AlarmMember {
    let kind = match alarm.kind {
        AlarmKind::NoSpace => pb::AlarmType::Nospace,
        AlarmKind::Corrupt => pb::AlarmType::Corrupt,
    };
    pb::AlarmMember { member_id: alarm.member_id, alarm: kind.into() }
}

/// An alarm in the error list of a status, formatted as etcd prints its protobuf message.
fn alarm_text(alarm: Alarm) -> String {
    let kind = alarm_name(alarm.kind);
    // Zero fields are left out, and each field is followed by a space.
    match alarm.member_id {
        0 => format!("alarm:{kind} "),
        id => format!("memberID:{id} alarm:{kind} "),
    }
}

/// The alarm type of a request; `None` for all types.
fn alarm_kind(request: &pb::AlarmRequest) -> Result<Option<AlarmKind>, Status> {
    match pb::AlarmType::try_from(request.alarm) {
        Ok(pb::AlarmType::None) => Ok(None),
        Ok(pb::AlarmType::Nospace) => Ok(Some(AlarmKind::NoSpace)),
        Ok(pb::AlarmType::Corrupt) => Ok(Some(AlarmKind::Corrupt)),
        // etcd accepts any number here and stores an alarm that cannot be named.
        Err(_) => Err(Status::invalid_argument("etcdserver: unknown alarm")),
    }
}

fn unknown_method() -> Status {
    Status::unknown("etcdserver: unknown method")
}

#[tonic::async_trait]
impl Maintenance for MaintenanceService {
    async fn status(&self, request: Request<pb::StatusRequest>) -> Answer<pb::StatusResponse> {
        let (caller, _) = Caller::of(request);
        self.0.guard.authenticated(&caller).await?;
        let store = &self.0.store;
        let status = store.status().await?;
        let state = store.published.state.load_full();
        let mut errors = Vec::new();
        if status.leader == 0 {
            errors.push(Error::NoLeader.to_string());
        }
        errors.extend(state.side.alarms.iter().map(alarm_text));
        let target = state.side.downgrade.as_deref();
        let settings = &store.config.maintenance;
        // As in etcd, a disabled quota is reported as it was set: below 0.
        let quota = settings.quota().map_or(settings.quota_bytes, |quota| quota as i64);
        Ok(Response::new(pb::StatusResponse {
            header: convert::header(status.header),
            version: status.version,
            // etcdctl divides by it.
            db_size: status.db_size.max(1),
            leader: status.leader,
            raft_index: status.raft_index,
            raft_term: status.header.raft_term,
            raft_applied_index: status.raft_applied_index,
            errors,
            db_size_in_use: status.db_size_in_use,
            is_learner: status.is_learner,
            storage_version: cluster_version(),
            db_size_quota: quota,
            downgrade_info: Some(pb::DowngradeInfo {
                enabled: target.is_some(),
                target_version: target.unwrap_or_default().to_owned(),
            }),
        }))
    }

    type SnapshotStream = Messages<pb::SnapshotResponse>;

    /// Streams a consistent snapshot in chunks, followed by its sha256.
    async fn snapshot(
        &self,
        request: Request<pb::SnapshotRequest>,
    ) -> Answer<Self::SnapshotStream> {
        let format = super::snapshot::format_asked(request.metadata())?;
        let (caller, _) = Caller::of(request);
        self.0.guard.root(&caller).await?;
        let header = self.0.header().await?;
        let snapshot = self.0.store.best_snapshot(format).await?;
        Ok(Response::new(Box::pin(super::snapshot::blobs(snapshot, header))))
    }

    /// As in etcd, raising or disarming an alarm of type `NONE` does nothing and is no error;
    /// otherwise the response lists the alarm concerned.
    async fn alarm(&self, request: Request<pb::AlarmRequest>) -> Answer<pb::AlarmResponse> {
        use pb::alarm_request::AlarmAction;
        let (caller, request) = Caller::of(request);
        let action = AlarmAction::try_from(request.action).map_err(|_| unknown_method())?;
        match action {
            AlarmAction::Get => self.0.guard.authenticated(&caller).await?,
            AlarmAction::Activate | AlarmAction::Deactivate => self.0.guard.root(&caller).await?,
        };
        let store = &self.0.store;
        let kind = alarm_kind(&request)?;
        let alarm = kind.map(|kind| Alarm { kind, member_id: request.member_id });
        let (header, alarms) = match (action, alarm) {
            (AlarmAction::Get, _) => store.alarms(kind).await?,
            (AlarmAction::Activate, Some(alarm)) => store.raise_alarm(alarm).await?,
            (AlarmAction::Deactivate, Some(alarm)) => store.disarm(alarm).await?,
            (AlarmAction::Activate | AlarmAction::Deactivate, None) => {
                (store.status().await?.header, Vec::new())
            }
        };
        let alarms = alarms.into_iter().map(alarm_member).collect();
        Ok(Response::new(pb::AlarmResponse { header: convert::header(header), alarms }))
    }

    async fn defragment(
        &self,
        request: Request<pb::DefragmentRequest>,
    ) -> Answer<pb::DefragmentResponse> {
        let (caller, _) = Caller::of(request);
        self.0.guard.root(&caller).await?;
        self.0.store.defragment().await?;
        // As in etcd, this response has no header.
        Ok(Response::new(pb::DefragmentResponse { header: None }))
    }

    async fn hash(&self, request: Request<pb::HashRequest>) -> Answer<pb::HashResponse> {
        let (caller, _) = Caller::of(request);
        self.0.guard.root(&caller).await?;
        let (header, hash) = self.0.store.hash().await?;
        Ok(Response::new(pb::HashResponse { header: convert::header(header), hash }))
    }

    async fn hash_kv(&self, request: Request<pb::HashKvRequest>) -> Answer<pb::HashKvResponse> {
        let (caller, request) = Caller::of(request);
        self.0.guard.root(&caller).await?;
        let hashed = self.0.store.hash_kv_for_client(request.revision).await?;
        Ok(Response::new(pb::HashKvResponse {
            header: convert::header(hashed.header),
            hash: crate::snapshot::shown_hash(hashed.hash),
            compact_revision: hashed.compact_revision,
            hash_revision: hashed.revision,
        }))
    }

    /// Only the leader can transfer leadership.
    async fn move_leader(
        &self,
        request: Request<pb::MoveLeaderRequest>,
    ) -> Answer<pb::MoveLeaderResponse> {
        let (caller, request) = Caller::of(request);
        self.0.guard.root(&caller).await?;
        self.0.store.move_leader(request.target_id).await?;
        // As in etcd, this answer has no header.
        Ok(Response::new(pb::MoveLeaderResponse { header: None }))
    }

    /// As in etcd, cancelling when no downgrade is in progress is no error.
    async fn downgrade(
        &self,
        request: Request<pb::DowngradeRequest>,
    ) -> Answer<pb::DowngradeResponse> {
        use pb::downgrade_request::DowngradeAction;
        let (caller, request) = Caller::of(request);
        let action = DowngradeAction::try_from(request.action).map_err(|_| unknown_method())?;
        self.0.guard.root(&caller).await?;
        let store = &self.0.store;
        store.linearize().await?;
        let under_way = store.published.state.load().side.downgrade.is_some();
        match action {
            DowngradeAction::Validate => drop(downgrade::check(&request.version, under_way)?),
            DowngradeAction::Enable => {
                let target = Some(downgrade::check(&request.version, under_way)?);
                store.propose(Command::Downgrade { target }).await?;
            }
            DowngradeAction::Cancel if under_way => {
                store.propose(Command::Downgrade { target: None }).await?;
            }
            DowngradeAction::Cancel => {}
        }
        let cluster = cluster_version();
        let version = cluster.strip_suffix(".0").unwrap_or(&cluster).to_owned();
        Ok(Response::new(pb::DowngradeResponse { header: self.0.header().await?, version }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_read_as_etcd_prints_them() {
        let alarm = |kind, member_id| alarm_text(Alarm { kind, member_id });
        assert_eq!(alarm(AlarmKind::NoSpace, 5), "memberID:5 alarm:NOSPACE ");
        assert_eq!(alarm(AlarmKind::Corrupt, 0), "alarm:CORRUPT ");
    }
}
