//! The pods of one hollow node, behind the interface of a runtime.

use std::any::Any;
use std::collections::{BTreeMap, HashMap};
use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use base::clock::Clock;
use base::spare::Spare;
use bytes::Bytes;
use tokio::sync::{Notify, mpsc};

use super::addresses::Addresses;
use super::record::{Record, SCHEME, container_id, split_container_id, split_sandbox_id};
use super::run::{Run, image_id};
use super::{Behaviour, Rules};
use crate::pod::time::{now_nanos, sleep_until_nanos};
use crate::pod::types::Pod;
use crate::runtime::{
    Container, ContainerConfig, Error, ExecOutput, Image, PullAuth, Resources, Runtime,
    RuntimeEvent, RuntimeKind, Sandbox, SandboxConfig, Usage,
};
use crate::static_pods::mirror;

pub struct Hollow {
    pods: Mutex<Pods>,
    /// Wakes the slow stops when a container's behaviour has changed.
    played: Notify,
    clock: Clock,
    rules: Option<Rules>,
}

struct Pods {
    by_uid: HashMap<Box<str>, Record>,
    addresses: Addresses,
    /// Time at which the lock was taken. Each record is brought up to it before it is handed out.
    now: i64,
}

impl Pods {
    fn record(&mut self, uid: &str) -> Option<&mut Record> {
        let record = self.by_uid.get_mut(uid)?;
        record.catch_up(self.now);
        Some(record)
    }

    fn all(&mut self) -> impl Iterator<Item = (&str, &Record)> {
        let now = self.now;
        self.by_uid.values_mut().for_each(|record| record.catch_up(now));
        self.by_uid.iter().map(|(uid, record)| (&**uid, record))
    }

    /// The pod of a sandbox, with its uid.
    fn sandbox<'a>(&mut self, id: &'a str) -> Option<(&'a str, &mut Record)> {
        let (uid, attempt) = split_sandbox_id(id)?;
        Some((uid, self.record(uid).filter(|record| record.attempt == attempt)?))
    }

    fn run(&mut self, id: &str) -> Option<&mut Run> {
        let (uid, name, attempt) = split_container_id(id)?;
        let runs = &mut self.record(uid)?.runs;
        runs.iter_mut().find(|run| *run.name == *name && run.attempt == attempt)
    }
}

impl Hollow {
    /// Pods get addresses of `network/prefix`, except its first two (network, gateway) and its last.
    pub fn new(network: Ipv4Addr, prefix: u8) -> Self {
        Self::with_clock(network, prefix, Clock::default())
    }

    pub fn with_clock(network: Ipv4Addr, prefix: u8, clock: Clock) -> Self {
        let addresses = Addresses::new(network, prefix);
        let pods = Mutex::new(Pods { by_uid: HashMap::new(), addresses, now: 0 });
        Self { pods, played: Notify::new(), clock, rules: None }
    }

    /// The runtime of a test cluster's node.
    pub fn with_rules(self, rules: Rules) -> Self {
        Self { rules: Some(rules), ..self }
    }

    /// `None` outside of a test cluster.
    pub fn rules(&self) -> Option<&Rules> {
        self.rules.as_ref()
    }

    pub(crate) fn of(runtime: &dyn Runtime) -> Option<&Self> {
        let runtime: &dyn Any = runtime;
        runtime.downcast_ref()
    }

    pub(crate) fn now(&self) -> i64 {
        now_nanos(&self.clock)
    }

    fn pods(&self) -> MutexGuard<'_, Pods> {
        let mut pods = self.pods.lock().unwrap_or_else(PoisonError::into_inner);
        pods.now = self.now();
        pods
    }

    /// Gives each running container of a pod the behaviour for its name and attempt. Returns the time of
    /// the next exit.
    pub(crate) fn play(
        &self,
        uid: &str,
        mut behaviour: impl FnMut(&str, u32) -> Behaviour,
    ) -> Option<i64> {
        let mut pods = self.pods();
        let now = pods.now;
        let runs = &mut pods.record(uid)?.runs;
        for run in runs.iter_mut().filter(|run| run.is_running()) {
            let wanted = behaviour(&run.name, run.attempt);
            if run.play(wanted, now) {
                self.played.notify_waiters();
            }
        }
        runs.iter().filter_map(Run::exit_at).min()
    }

    /// Takes over the pods that it does not know as their statuses tell them, with their addresses.
    pub(crate) fn restore(&self, listed: &[Pod]) {
        let mut guard = self.pods();
        let Pods { by_uid, addresses, .. } = &mut *guard;
        let mut displaced: Vec<&str> = Vec::new();
        for pod in listed.iter().filter(|pod| pod.annotation(mirror::ANNOTATION).is_none()) {
            let record = Record::of_status(pod).filter(|_| !by_uid.contains_key(pod.uid()));
            let Some(mut record) = record else { continue };
            if record.is_ready && !pod.spec.host_network {
                let written = pod.status.pod_ip.as_ref().and_then(|text| text.parse().ok());
                record.address = written.and_then(|address| addresses.claim(address));
                displaced.extend(record.address.is_none().then_some(pod.uid()));
            }
            by_uid.insert(pod.uid().into(), record);
        }
        // Last, so that they take no address that another pod has.
        for uid in displaced {
            by_uid.entry(uid.into()).and_modify(|record| record.address = addresses.take());
        }
    }

    /// As [`Run::stop`].
    fn stop(&self, id: &str, begun: i64, grace: Duration) -> Option<i64> {
        let mut pods = self.pods();
        let now = pods.now;
        pods.run(id)?.stop(begun, grace, now)
    }

    /// The usage of all pods together.
    pub(crate) fn node_usage(&self) -> Usage {
        let mut pods = self.pods();
        let now = pods.now;
        total(pods.all().flat_map(|(_, record)| &record.runs), now)
    }
}

fn total<'a>(runs: impl Iterator<Item = &'a Run>, now: i64) -> Usage {
    let idle = Usage { nano_cores: Some(0), ..Usage::default() };
    runs.map(|run| run.usage(now)).fold(idle, |sum, one| Usage {
        cpu_nanos: sum.cpu_nanos.saturating_add(one.cpu_nanos),
        nano_cores: sum.nano_cores.zip(one.nano_cores).map(|(sum, one)| sum.saturating_add(one)),
        memory_bytes: sum.memory_bytes.saturating_add(one.memory_bytes),
        working_set_bytes: sum.working_set_bytes.saturating_add(one.working_set_bytes),
        rss_bytes: None,
    })
}

fn image(name: &str) -> Image {
    Image { id: image_id(name), tags: vec![name.to_owned()], ..Image::default() }
}

#[async_trait]
impl Runtime for Hollow {
    fn kind(&self) -> RuntimeKind {
        RuntimeKind::Hollow
    }

    fn version(&self) -> String {
        format!("{SCHEME}{}", env!("CARGO_PKG_VERSION"))
    }

    /// Nothing runs, so nothing is left unconfined.
    fn applies_seccomp(&self) -> bool {
        true
    }

    async fn run_pod_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        let mut pods = self.pods();
        let old = pods.by_uid.remove(&*config.uid);
        pods.addresses.give_back(old.and_then(|old| old.address));
        let address = if config.host_network { None } else { pods.addresses.take() };
        if address.is_none() && !config.host_network {
            let reason = "no address is left in the node's pod range".to_owned();
            return Err(Error::Failed { operation: "pod network", reason });
        }
        let record = Record {
            name: config.name.into(),
            namespace: config.namespace.into(),
            attempt: config.attempt,
            is_ready: true,
            created_at: pods.now,
            address,
            runs: Vec::new(),
        };
        let sandbox = record.sandbox(&config.uid);
        pods.by_uid.insert(config.uid.into(), record);
        Ok(sandbox)
    }

    async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        let mut pods = self.pods();
        let now = pods.now;
        let Some((_, record)) = pods.sandbox(id) else { return Ok(()) };
        record.is_ready = false;
        record.runs.iter_mut().for_each(|run| run.kill(now));
        let address = record.address.take();
        pods.addresses.give_back(address);
        Ok(())
    }

    async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.stop_pod_sandbox(id).await?;
        let mut pods = self.pods();
        if let Some((uid, _)) = pods.sandbox(id) {
            pods.by_uid.remove(uid);
            pods.by_uid.release_spare();
        }
        Ok(())
    }

    async fn list_pod_sandboxes(&self) -> Result<Vec<Sandbox>, Error> {
        Ok(self.pods().by_uid.iter().map(|(uid, record)| record.sandbox(uid)).collect())
    }

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        let mut pods = self.pods();
        let mut run = Run::new(&config.name, &config.image, config.attempt, pods.now);
        run.ends_at_start = config.is_init;
        let (uid, record) = pods
            .sandbox(sandbox_id)
            .ok_or_else(|| Error::SandboxNotFound { id: sandbox_id.to_owned() })?;
        record.runs.reserve_exact(1);
        record.runs.push(run);
        Ok(container_id(uid, &config.name, config.attempt))
    }

    async fn start_container(&self, id: &str) -> Result<(), Error> {
        let mut pods = self.pods();
        let now = pods.now;
        pods.run(id).ok_or_else(|| Error::ContainerNotFound { id: id.to_owned() })?.start(now);
        Ok(())
    }

    /// Takes no time, unless the container's behaviour says so.
    async fn stop_container(&self, id: &str, timeout_seconds: i64) -> Result<(), Error> {
        let (begun, grace) = (self.now(), base::time::seconds(timeout_seconds));
        loop {
            let played = self.played.notified();
            let Some(due) = self.stop(id, begun, grace) else { return Ok(()) };
            tokio::select! {
                () = sleep_until_nanos(&self.clock, due) => {}
                () = played => {}
            }
        }
    }

    async fn remove_container(&self, id: &str) -> Result<(), Error> {
        let Some((uid, name, attempt)) = split_container_id(id) else { return Ok(()) };
        if let Some(record) = self.pods().record(uid) {
            record.runs.retain(|run| *run.name != *name || run.attempt != attempt);
        }
        Ok(())
    }

    async fn list_containers(&self, sandbox_id: Option<&str>) -> Result<Vec<Container>, Error> {
        let mut pods = self.pods();
        if let Some(id) = sandbox_id {
            let found = pods.sandbox(id);
            return Ok(found.map_or_else(Vec::new, |(uid, record)| record.containers(uid)));
        }
        let all = pods.all().flat_map(|(uid, record)| record.containers(uid)).collect();
        Ok(all)
    }

    async fn pod(&self, uid: &str) -> Result<(Vec<Sandbox>, Vec<Container>), Error> {
        let mut pods = self.pods();
        let Some(record) = pods.record(uid) else { return Ok(Default::default()) };
        Ok((vec![record.sandbox(uid)], record.containers(uid)))
    }

    async fn exec_sync(&self, id: &str, _: &[String], _: Duration) -> Result<ExecOutput, Error> {
        let is_known = self.pods().run(id).is_some();
        match is_known {
            true => Ok(ExecOutput::default()),
            false => Err(Error::ContainerNotFound { id: id.to_owned() }),
        }
    }

    async fn resize(
        &self,
        _: &str,
        _: Resources,
        _: BTreeMap<String, Resources>,
    ) -> Result<(), Error> {
        Ok(())
    }

    fn usage(&self, id: &str) -> Option<Usage> {
        let mut pods = self.pods();
        let now = pods.now;
        if let Some(run) = pods.run(id) {
            return Some(run.usage(now));
        }
        let (_, record) = pods.sandbox(id)?;
        Some(total(record.runs.iter(), now))
    }

    fn log(&self, container: &Container) -> Option<Bytes> {
        let text = self.pods().run(&container.id).map(|run| run.log());
        Some(text.unwrap_or_default().into())
    }

    async fn image_status(&self, name: &str) -> Result<Option<Image>, Error> {
        Ok(Some(image(name)))
    }

    async fn pull_image(&self, name: &str, _: Option<PullAuth>) -> Result<Image, Error> {
        Ok(image(name))
    }

    async fn list_images(&self) -> Result<Vec<Image>, Error> {
        Ok(Vec::new())
    }

    async fn remove_image(&self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    /// There are no events: the worker of a pod has caused each change, or knows its time.
    fn subscribe(&self) -> mpsc::Receiver<RuntimeEvent> {
        mpsc::channel(1).1
    }

    async fn shutdown(&self) -> Result<(), Error> {
        let mut pods = self.pods();
        pods.by_uid.clear();
        pods.addresses.give_all_back();
        Ok(())
    }
}
