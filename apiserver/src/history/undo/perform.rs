//! The writes of a plan, in the user's name. Each passes admission and has an audit event of its own.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::admission::with_annotations;
use apiserver_core::audit;
use apiserver_core::call::Call;
use apiserver_core::registry::{
    DeleteOptions, Deleted, FieldValidation, Kind, Origin, Preconditions, Propagation, Scope,
    WriteOptions, is_deleting, own_write::unless_gone, read_object,
};
use apiserver_core::request::{Head, Path, ResourcePath};
use apiserver_core::response::{json_response, status_response};
use futures::{FutureExt, StreamExt};
use http::Uri;
use objects::decode::Format;
use objects::fields::{items, text};
use resources::Status;
use resources::status::Reason;
use serde_json::Value;

use super::binned::order_return;
use super::form::{self, Stage};
use super::interleaved::left_by_programs;
use super::owners;
use super::plan::{Planned, Work};
use super::quota::{self, Room};
use super::relations::containers;
use super::renewed::Renewed;
use super::revert::revert;
use super::storage::{CLAIMS, VOLUMES};
use crate::admission::dynamic::Reservation;
use crate::history::api::{self, Object};
use crate::history::rights::{Rights, path_of};
use crate::history::states::recorded_part;

/// Concurrent writes: enough to fill a group commit, few enough to leave capacity to other clients.
pub(super) const WORKERS: usize = 16;
/// Attempts to create an object. A quota may lag, and a creation may have passed admission before the reservation.
const REPLACEMENTS: usize = 16;
/// Pause between those attempts while a quota still counts the replaced object.
const QUOTA_PAUSE: Duration = Duration::from_millis(500);
/// Further attempts to revert the fields that a program keeps writing.
const REVERTS: usize = 16;
/// Time for a restored definition's kind to be served or a replaced object to go, and the pause between looks.
const WAIT: (Duration, Duration) = (Duration::from_secs(10), Duration::from_millis(20));

pub(super) struct Performer<'a> {
    pub call: &'a Call,
    pub origin: Origin<'a>,
    pub options: WriteOptions,
}

/// The revision of a write; 0 if nothing had to be written.
type Outcome = Result<(i64, Vec<String>), Status>;

impl Performer<'_> {
    /// Performs the steps, which are sorted, stage by stage, and returns the first revision. A failure ends it with its
    /// stage. `force` goes on, but not past a claim.
    pub async fn all(
        &self,
        all: &mut [Planned],
        force: bool,
        warnings: &mut Vec<String>,
    ) -> Option<i64> {
        Box::pin(self.pin_planned(all)).await;
        let mut revisions = Vec::new();
        let order = |planned: &Planned| {
            (planned.step.task == api::Task::Delete, planned.stage, owners::disowns(planned))
        };
        let mut successors: Vec<_> = all.iter().filter_map(owners::adopting_successor).collect();
        let mut lingering = HashSet::new();
        let mut renewed = Renewed::default();
        for stage in all.chunk_by_mut(|one, other| order(one) == order(other)) {
            if stage.iter().any(|it| matches!(it.work, Work::Create { .. })) {
                revisions.extend(self.retire_owners(successors.clone()).await);
                for (name, _) in successors.drain(..) {
                    if self.cached(&name).ok().flatten().as_ref().is_some_and(is_deleting) {
                        lingering.insert(name);
                    }
                }
            }
            // Their finalizers may still remove what returns, which only a new plan would notice. The earlier stages
            // go on, since they may bring the operator.
            for planned in stage.iter_mut().filter(|it| lingering.contains(&it.step.object)) {
                planned.step.error =
                    Some("the newer object with its name was still being deleted".to_owned());
            }
            match self.retire_claims(stage, &mut renewed, warnings).await {
                Ok(first) => revisions.extend(first),
                Err(status) => {
                    for planned in stage.iter_mut().filter(|it| it.step.writes()) {
                        planned.step.error = Some(status.message.clone());
                    }
                }
            }
            for planned in stage.iter_mut() {
                renewed.follow(&mut planned.work, &mut planned.uid);
            }
            revisions.extend(self.each(stage, false, warnings).await);
            self.unpark_incoming(stage, warnings).await;
            if stage.iter().any(|it| it.step.stops_all() || !force && it.step.error.is_some()) {
                return revisions.into_iter().min();
            }
        }
        // With force, an owner may have stayed away.
        let failed = all.iter().filter(|planned| planned.step.error.is_some());
        let failed = Vec::from_iter(failed.filter_map(|planned| planned.uid.clone()));
        for planned in all.iter_mut() {
            renewed.follow_owners(&mut planned.owners);
            planned.owners.retain(|owner| failed.iter().all(|uid| owner["uid"] != *uid));
            planned.step.done |=
                planned.step.writes() && planned.step.error.is_none() && planned.owners.is_empty();
        }
        revisions.extend(self.each(all, true, warnings).await);
        revisions.into_iter().min()
    }

    /// Deletes the objects with these UIDs, and returns the first revision. Their own steps report a failure.
    async fn retire_owners(&self, successors: Vec<(Object, String)>) -> Option<i64> {
        let known = self.call.state.registry.storage.known_revision();
        let deadline = tokio::time::Instant::now() + WAIT.0;
        let deletions = futures::stream::iter(successors).map(|(name, uid)| async move {
            let revision = self.delete(&name, &uid, None, &mut Vec::new()).await.ok()?;
            // A finalizer may remove dependents by their names.
            let _ = tokio::time::timeout_at(deadline, self.wait_for_removal(&name, &uid)).await;
            (revision > known).then_some(revision)
        });
        let revisions: Vec<_> = deletions.buffered(WORKERS).collect().await;
        revisions.into_iter().flatten().min()
    }

    pub fn rehearsal(&self) -> Self {
        let options = WriteOptions { dry_run: true, ..WriteOptions::default() };
        Self { call: self.call, origin: self.origin, options }
    }

    /// Lets admission and validation judge the steps whose kind and namespace are there already.
    pub async fn rehearse(&self, planned: &Planned) -> Option<String> {
        let object = &planned.step.object;
        let is_ready = match &planned.work {
            // Bindings and pods need roles and accounts that may come back with them.
            Work::Create { replaces, .. } => {
                let registry = &self.call.state.registry;
                let namespace = registry.cached("", "namespaces", "", &object.namespace);
                // Earlier steps cancel or end these deletions.
                let containers = containers(object).map(|(group, resource, name)| {
                    registry.cached(group, resource, "", &name).ok()
                });
                let predecessor = self.cached(object).ok().filter(|_| replaces.is_none());
                let is_held =
                    containers.iter().chain([&predecessor]).flatten().flatten().any(is_deleting);
                !is_held
                    && registry.resource(&object.group, &object.resource).is_some()
                    && (object.namespace.is_empty() || namespace.is_ok_and(|it| it.is_some()))
                    && (replaces.is_some()
                        || planned.stage != Stage::Bindings && !object.is("", "pods"))
            }
            Work::Revert { .. } | Work::Delete { .. } => true,
            Work::Nothing | Work::Wait => false,
        };
        let outcome = match &planned.work {
            _ if !is_ready => return None,
            // A Service may also take the place of one with another name, which the plan deletes.
            Work::Create { object: former, replaces }
                if replaces.is_some() || object.is("", "services") =>
            {
                self.rehearse_replacement(object, former).await
            }
            _ => self.one(planned, false).await.map(drop),
        };
        let is_final =
            |status: &Status| planned.room == Room::Lacking || !quota::is_exceeded(status);
        outcome.err().filter(is_final).map(|status| status.message)
    }

    /// The object that is to be replaced still has the name, and perhaps the addresses.
    pub async fn rehearse_replacement(&self, name: &Object, former: &Value) -> Result<(), Status> {
        let (kind, mut object) = self.read(name, former, &mut Vec::new()).await?;
        if name.is("", "services") {
            Vec::from_iter(form::addresses(former))
                .into_iter()
                .for_each(|it| form::give_up(&mut object, it));
        }
        let registry = &self.call.state.registry;
        match registry.bring_back(&self.scope(&kind, name), &object, &mut Vec::new()).await {
            Err(status) if status.reason != Reason::AlreadyExists => Err(status),
            Err(_) | Ok(_) => Ok(()),
        }
    }

    /// A former object as the body of a request would be read.
    async fn read(
        &self,
        name: &Object,
        former: &Value,
        warnings: &mut Vec<String>,
    ) -> Result<(Arc<Kind>, Value), Status> {
        let (kind, json) = (self.kind(name, former).await?, former.to_string());
        let object =
            read_object(&kind, Format::Json, json.as_bytes(), FieldValidation::Ignore, warnings)?;
        let object = kind.to_stored(object);
        Ok((kind, object))
    }

    /// Does the steps' work, or adds their owners.
    async fn each(
        &self,
        all: &mut [Planned],
        adds_owners: bool,
        warnings: &mut Vec<String>,
    ) -> Vec<i64> {
        let is_due = |planned: &Planned| {
            planned.step.writes()
                && planned.step.error.is_none()
                && !(adds_owners && planned.owners.is_empty())
        };
        let due = Vec::from_iter((0..all.len()).filter(|at| is_due(&all[*at])));
        let shared = &*all;
        let writes =
            futures::stream::iter(due.clone()).map(|at| self.one(&shared[at], adds_owners));
        let outcomes: Vec<Outcome> = writes.buffered(WORKERS).collect().await;
        let mut revisions = Vec::new();
        for (at, outcome) in due.into_iter().zip(outcomes) {
            let Planned { step, owners, room, .. } = &mut all[at];
            match outcome {
                Ok((revision, mut notes)) => {
                    step.done = adds_owners || owners.is_empty();
                    revisions.extend(Some(revision).filter(|revision| *revision != 0));
                    warnings.append(&mut notes);
                }
                Err(status) => {
                    if *room == Room::Expected && quota::is_exceeded(&status) {
                        *room = Room::Awaited;
                    }
                    step.error = Some(status.message);
                }
            }
        }
        revisions
    }

    async fn one(&self, planned: &Planned, adds_owners: bool) -> Outcome {
        let (name, mut warnings) = (&planned.step.object, Vec::new());
        let revision = match &planned.work {
            _ if adds_owners => self.add_owners(planned, &mut warnings).await?,
            Work::Create { object, replaces } => {
                let revision = self.create(name, object, replaces.clone(), &mut warnings).await?;
                if name.is("", VOLUMES) && self.origin.verb == "undo" && !self.options.dry_run {
                    Box::pin(order_return(&self.call.state.registry, object)).await?;
                }
                revision
            }
            Work::Revert { before, after, seen } => {
                self.revert(name, [before, after, seen], planned.busy_since, &mut warnings).await?
            }
            Work::Delete { uid } => self.delete(name, uid, None, &mut warnings).await?,
            Work::Nothing | Work::Wait => 0,
        };
        Ok((revision, warnings))
    }

    pub async fn create(
        &self,
        name: &Object,
        former: &Value,
        replaces: Option<String>,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let mut reservation: Option<Reservation> = None;
        let created =
            self.take_name(name, former, replaces, &mut reservation, warnings).boxed().await;
        if let Some(reservation) = reservation {
            Box::pin(reservation.release(&self.call.state.registry)).await;
        }
        created
    }

    /// Creates the object, and reserves its name once a controller has been quicker.
    async fn take_name(
        &self,
        name: &Object,
        former: &Value,
        mut replaces: Option<String>,
        reservation: &mut Option<Reservation>,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let (kind, object) = self.read(name, former, warnings).await?;
        let (registry, scope) = (&self.call.state.registry, self.scope(&kind, name));
        // A StatefulSet may make an empty claim in the moment in which the name is free.
        let replaces_claim = replaces.is_some() && name.is("", CLAIMS);
        let is_replacement = replaces.is_some();
        for round in 0..REPLACEMENTS {
            if let Some(uid) = replaces.take() {
                // The plan has not seen one that a controller has made since.
                if round > 0 {
                    Rights::of(self.call).require("delete", path_of(name, "delete")).await?;
                    if reservation.is_none() && !self.options.dry_run {
                        let key = scope.key();
                        *reservation = Some(Box::pin(Reservation::take(registry, &key)).await?);
                    }
                }
                self.delete(name, &uid, None, warnings).await?;
                if replaces_claim {
                    self.release_claim(name, &uid, warnings).await?;
                }
                self.wait_for_removal(name, &uid).await?;
                // The new volume stays unused for as long as a finalizer holds the name.
                if replaces_claim
                    && self.cached(name)?.is_some_and(|it| it["metadata"]["uid"] == uid)
                {
                    break;
                }
            }
            if name.is("", CLAIMS) && !self.options.dry_run {
                Box::pin(self.mark_used(former)).await?;
            }
            let created = self
                .audited("create", &kind, name, registry.bring_back(&scope, &object, warnings))
                .await;
            match created {
                Err(status) if status.reason == Reason::AlreadyExists => {}
                Err(status)
                    if is_replacement
                        && quota::is_exceeded(&status)
                        && round + 1 < REPLACEMENTS =>
                {
                    tokio::time::sleep(QUOTA_PAUSE).await;
                }
                created => return created.map(|written| written.revision),
            }
            registry.catch_up().await?;
            match self.cached(name)? {
                Some(present) if present["metadata"]["uid"] == object["metadata"]["uid"] => {
                    return Ok(0);
                }
                Some(present) if replaces_claim && is_deleting(&present) => break,
                Some(present) if !replaces_claim && !form::is_stand_in(name, &present) => break,
                present => replaces = present.map(|it| text(&it, "metadata.uid").to_owned()),
            }
        }
        let message = "another object has its name, or has yet to go; run the command again";
        Err(Status::new(409, Reason::Conflict, message))
    }

    /// Looks the cache up anew, since the undo itself may have changed the object's definition.
    fn cached(&self, name: &Object) -> Result<Option<Value>, Status> {
        let registry = &self.call.state.registry;
        Ok(registry.cached(&name.group, &name.resource, &name.namespace, &name.name)?)
    }

    /// Finalizers keep a claim for a moment even if no pod uses it.
    pub async fn wait_for_removal(&self, name: &Object, uid: &str) -> Result<(), Status> {
        let begun = tokio::time::Instant::now();
        self.call.state.registry.catch_up().await?;
        while begun.elapsed() < WAIT.0
            && self.cached(name)?.is_some_and(|it| it["metadata"]["uid"] == uid)
        {
            tokio::time::sleep(WAIT.1).await;
        }
        Ok(())
    }

    async fn revert(
        &self,
        name: &Object,
        states: [&Value; 3],
        busy_since: Option<i64>,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let [_, _, seen] = states;
        let mut outcome = self.revert_from(name, states, seen, warnings).await;
        let Some(since) = busy_since else { return outcome };
        for _ in 0..REVERTS {
            if !outcome.as_ref().is_err_and(|status| status.reason == Reason::Conflict) {
                break;
            }
            let newer =
                Box::pin(left_by_programs(self.call, name, since, self.origin.batch)).await?;
            let Some(newer) = newer else { break };
            outcome = self.revert_from(name, states, &newer, warnings).await;
        }
        outcome
    }

    /// Fails if a field that goes back no longer has the value that it has in `expected`.
    async fn revert_from(
        &self,
        name: &Object,
        states: [&Value; 3],
        expected: &Value,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let [before, after, seen] = states;
        let (kind, former) = (self.kind(name, seen).await?, recorded_part(before));
        let change = |present: &Value| {
            let is_same = present["metadata"]["uid"] == seen["metadata"]["uid"];
            let mut clashes = false;
            let wanted = revert([Some(&former), Some(after), Some(seen)], &mut false);
            // Only what the plan has shown changes.
            let wanted = revert([wanted.as_ref(), Some(seen), Some(expected)], &mut false);
            let reverted = revert([wanted.as_ref(), Some(expected), Some(present)], &mut clashes);
            let mut reverted = reverted
                .filter(|_| is_same && !clashes)
                .ok_or_else(|| Status::modified(kind.target(&name.name)))?;
            if let Some(managed) = before["metadata"].get("managedFields").filter(|_| after == seen)
            {
                reverted["metadata"]["managedFields"] = managed.clone();
            }
            Ok(reverted)
        };
        self.update(&kind, name, warnings, &change).await
    }

    async fn add_owners(
        &self,
        planned: &Planned,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let name = &planned.step.object;
        let kind = self.present_kind(name).await?;
        let change = |present: &Value| {
            if planned.uid.as_deref() != Some(text(present, "metadata.uid")) {
                return Err(Status::modified(kind.target(&name.name)));
            }
            let (mut object, known) = (present.clone(), items(present, "metadata.ownerReferences"));
            // Its controller may have adopted it meanwhile.
            let missing = planned
                .owners
                .iter()
                .filter(|it| known.iter().all(|known| known["uid"] != it["uid"]));
            object["metadata"]["ownerReferences"] = known.iter().chain(missing).cloned().collect();
            Ok(object)
        };
        self.update(&kind, name, warnings, &change).await
    }

    pub async fn update(
        &self,
        kind: &Kind,
        name: &Object,
        warnings: &mut Vec<String>,
        change: &(dyn Fn(&Value) -> Result<Value, Status> + Sync),
    ) -> Result<i64, Status> {
        let (registry, scope) = (&self.call.state.registry, self.scope(kind, name));
        let known = registry.storage.known_revision();
        let written = self
            .audited("update", kind, name, registry.take_back(&scope, warnings, change))
            .await?;
        Ok(if written.revision > known { written.revision } else { 0 })
    }

    pub async fn delete(
        &self,
        name: &Object,
        uid: &str,
        grace_period_seconds: Option<i64>,
        warnings: &mut Vec<String>,
    ) -> Result<i64, Status> {
        let kind = self.present_kind(name).await?;
        Box::pin(self.pin_volumes(name, uid)).await?;
        let options = DeleteOptions {
            preconditions: Preconditions { uid: Some(uid.to_owned()), resource_version: None },
            propagation: Some(Propagation::Background),
            grace_period_seconds,
            dry_run: self.options.dry_run,
        };
        let (registry, scope) = (&self.call.state.registry, self.scope(&kind, name));
        match self.audited("delete", &kind, name, registry.delete(&scope, &options, warnings)).await
        {
            Ok(Deleted::Gone { last: written, .. } | Deleted::Waiting(written)) => {
                Ok(written.revision)
            }
            Err(status) if status.reason == Reason::Conflict => {
                registry.catch_up().await?;
                let is_there = self.cached(name)?.is_some_and(|it| it["metadata"]["uid"] == uid);
                if is_there { Err(status) } else { Ok(0) }
            }
            Err(status) => unless_gone(Err(status)).map(|()| 0),
        }
    }

    /// The kind in the version of the stored object, which needs no conversion webhook.
    pub async fn present_kind(&self, name: &Object) -> Result<Arc<Kind>, Status> {
        self.call.state.registry.catch_up().await?;
        let present = self.cached(name)?.unwrap_or_default();
        self.kind(name, &present).await
    }

    /// The kind in the version of `object`, if that is served, and else in the stored one.
    async fn kind(&self, name: &Object, object: &Value) -> Result<Arc<Kind>, Status> {
        let registry = &self.call.state.registry;
        let version = text(object, "apiVersion").rsplit('/').next().unwrap_or_default();
        // An earlier step may have changed the object's definition.
        registry.catch_up().await?;
        if let Some(kind) = registry.current_kind(&name.group, version, &name.resource).await? {
            return Ok(kind);
        }
        let served = async {
            loop {
                let named = registry.kind(&name.group, version, &name.resource);
                if let Some(kind) = named.or_else(|| registry.resource(&name.group, &name.resource))
                {
                    return kind;
                }
                tokio::time::sleep(WAIT.1).await;
            }
        };
        let unserved =
            |_| Status::unavailable(format!("{}.{} is not served", name.resource, name.group));
        tokio::time::timeout(WAIT.0, served).await.map_err(unserved)
    }

    pub fn scope<'a>(&'a self, kind: &'a Kind, name: &'a Object) -> Scope<'a> {
        let scope = self.call.scope(kind, &self.options);
        Scope { namespace: &name.namespace, name: &name.name, origin: self.origin, ..scope }
    }

    /// Gives a write the event that it would have as a request, without bodies.
    pub async fn audited<T>(
        &self,
        verb: &str,
        kind: &Kind,
        name: &Object,
        write: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let Call { state, headers, identity, impersonator, .. } = self.call;
        let Some(audit) = state.gate.audit.as_ref().filter(|_| !self.options.dry_run) else {
            return write.await;
        };
        let path = ResourcePath::new(
            &name.group,
            &kind.row.version,
            &name.resource,
            &name.namespace,
            &name.name,
        );
        let uri =
            Uri::try_from(format!("{}/{}", api::PREFIX, self.call.path.plural)).unwrap_or_default();
        let (path, extensions) = (&Path::Resource(path), &http::Extensions::new());
        let head = Head { verb, path, uri: &uri, headers, extensions, is_long_running: false };
        let (sources, client) =
            (&state.registry.sources, impersonator.as_ref().unwrap_or(identity));
        let record = audit::Record::begin(audit, sources, &sources.uid(), &head, Some(client));
        let (outcome, annotations) = with_annotations(true, write).await;
        if let Some(mut record) = record {
            record.omit_bodies();
            impersonator.iter().for_each(|_| record.impersonates(identity));
            annotations.iter().for_each(|(key, value)| record.annotate(key, value));
            record.annotate("history.coracle.io/undoes", &self.origin.undoes.to_string());
            let done = json_response(if verb == "create" { 201 } else { 200 }, "");
            drop(record.responds(outcome.as_ref().err().map_or(done, status_response)));
        }
        outcome
    }
}
