//! One run of a hollow container. Times are arguments, in nanoseconds.

use std::sync::Arc;
use std::time::Duration;

use super::Behaviour;
use crate::pod::status::Terminated;
use crate::pod::time::{Time, nanos_after};
use crate::runtime::{Container, ContainerState, Usage};

const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;
/// A process that a signal has ended has this plus the signal's number as its exit code.
const SIGNALLED: i32 = 128;
const MILLI_PER_CPU: u64 = 1000;
const NANO_PER_MILLI: u64 = 1_000_000;

#[derive(Default)]
pub struct Run {
    pub name: Box<str>,
    pub attempt: u32,
    pub ends_at_start: bool,
    image: Box<str>,
    state: ContainerState,
    created_at: i64,
    started_at: i64,
    finished_at: i64,
    exit_code: i32,
    signal: i32,
    /// Most containers never have a behaviour of their own.
    played: Option<Box<Played>>,
}

#[derive(Default)]
struct Played {
    behaviour: Behaviour,
    /// Time at which `behaviour` began, and the processor time until then.
    since: i64,
    cpu_nanos: u64,
    exit_at: Option<i64>,
    /// Lines with the time at which they were written.
    log: Vec<(i64, Arc<[String]>)>,
    reason: String,
    message: String,
}

impl Played {
    fn milli_cpu(&self) -> u64 {
        self.behaviour.milli_cpu.unwrap_or(0).unsigned_abs()
    }

    fn cpu_nanos_at(&self, now: i64) -> u64 {
        let elapsed = u64::try_from(now.saturating_sub(self.since)).unwrap_or(0);
        self.cpu_nanos.saturating_add((elapsed / MILLI_PER_CPU).saturating_mul(self.milli_cpu()))
    }
}

impl Run {
    pub fn new(name: &str, image: &str, attempt: u32, now: i64) -> Self {
        let (name, image, state) = (name.into(), image.into(), ContainerState::Created);
        Self { name, image, attempt, state, created_at: now, ..Self::default() }
    }

    /// The run that a status tells of.
    pub fn ended(name: &str, image: &str, attempt: u32, status: &Terminated) -> Self {
        let time = |time: Option<Time>| time.map_or(0, Time::nanos);
        let mut run = Self::new(name, image, attempt, time(status.started_at));
        run.start(time(status.started_at));
        run.end(time(status.finished_at), status.exit_code);
        let (reason, message) = (status.reason.clone(), status.message.clone());
        run.played = Some(Box::new(Played { reason, message, ..Played::default() }));
        run
    }

    pub fn is_running(&self) -> bool {
        self.state == ContainerState::Running
    }

    pub fn start(&mut self, now: i64) {
        (self.state, self.started_at) = (ContainerState::Running, now);
        if self.ends_at_start {
            self.end(now, 0);
        }
    }

    fn end(&mut self, time: i64, exit_code: i32) {
        (self.state, self.finished_at, self.exit_code) = (ContainerState::Exited, time, exit_code);
    }

    fn end_by(&mut self, signal: i32, time: i64) {
        if self.is_running() {
            self.end(time, SIGNALLED + signal);
            self.signal = signal;
        }
    }

    pub fn kill(&mut self, now: i64) {
        self.end_by(SIGKILL, now);
    }

    /// The time at which it will end by itself.
    pub fn exit_at(&self) -> Option<i64> {
        self.played.as_ref()?.exit_at.filter(|_| self.is_running())
    }

    /// Ends the run if its exit has come.
    pub fn catch_up(&mut self, now: i64) {
        let Some(time) = self.exit_at().filter(|time| *time <= now) else { return };
        let Some(played) = &mut self.played else { return };
        let exit = played.behaviour.exit.clone().unwrap_or_default();
        (played.reason, played.message) = (exit.reason, exit.message);
        self.end(time, exit.code);
    }

    /// Gives a running container its behaviour from now on. True if that is a change.
    pub fn play(&mut self, behaviour: Behaviour, now: i64) -> bool {
        if self.played.is_none() && behaviour == Behaviour::default() {
            return false;
        }
        let played = self.played.get_or_insert_default();
        if played.behaviour == behaviour {
            return false;
        }
        if played.behaviour.exit != behaviour.exit {
            played.exit_at = behaviour.exit.as_ref().map(|exit| nanos_after(now, exit.after));
        }
        if played.behaviour.logs != behaviour.logs {
            played.log.extend(behaviour.logs.clone().map(|lines| (now, lines)));
        }
        played.cpu_nanos = played.cpu_nanos_at(now);
        (played.since, played.behaviour) = (now, behaviour);
        self.catch_up(now);
        true
    }

    /// Follows a SIGTERM at `begun`, and a SIGKILL `grace` later. Returns the time of the end while that
    /// is still to come.
    pub fn stop(&mut self, begun: i64, grace: Duration, now: i64) -> Option<i64> {
        let needed = self.played.as_ref().and_then(|played| played.behaviour.stop_after);
        let needed = needed.unwrap_or_default();
        let due = nanos_after(begun, needed.min(grace));
        if self.is_running() && due > now.max(begun) {
            return Some(due);
        }
        self.end_by(if needed > grace { SIGKILL } else { SIGTERM }, now);
        None
    }

    /// A run that has ended keeps its processor time alone.
    pub fn usage(&self, now: i64) -> Usage {
        let idle = Usage { nano_cores: Some(0), ..Usage::default() };
        let Some(played) = &self.played else { return idle };
        if !self.is_running() {
            return Usage { cpu_nanos: played.cpu_nanos_at(self.finished_at), ..idle };
        }
        let bytes = played.behaviour.memory_bytes.unwrap_or(0).unsigned_abs();
        Usage {
            cpu_nanos: played.cpu_nanos_at(now),
            nano_cores: Some(played.milli_cpu().saturating_mul(NANO_PER_MILLI)),
            memory_bytes: bytes,
            working_set_bytes: bytes,
            rss_bytes: None,
        }
    }

    /// In CRI's format. Without lines of a rule, one line tells what the container is.
    pub fn log(&self) -> String {
        let line = |time, text: &str| format!("{} stdout F {text}\n", Time::from_nanos(time));
        match self.played.as_ref().map_or(&[][..], |played| &played.log[..]) {
            _ if self.state == ContainerState::Created => String::new(),
            [] => line(self.started_at, &format!("hollow container {}", self.name)),
            written => written
                .iter()
                .flat_map(|(time, lines)| lines.iter().map(move |text| line(*time, text)))
                .collect(),
        }
    }

    /// Without the ids.
    pub fn describe(&self) -> Container {
        let played = self.played.as_deref();
        Container {
            name: self.name.to_string(),
            attempt: self.attempt,
            image: self.image.to_string(),
            image_ref: image_id(&self.image),
            state: self.state,
            created_at: self.created_at,
            started_at: self.started_at,
            finished_at: self.finished_at,
            exit_code: self.exit_code,
            signal: self.signal,
            reason: played.map(|played| played.reason.clone()).unwrap_or_default(),
            message: played.map(|played| played.message.clone()).unwrap_or_default(),
            ..Container::default()
        }
    }
}

pub fn image_id(name: &str) -> String {
    format!("hollow:{name}")
}
