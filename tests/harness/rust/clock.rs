//! A shifted wall clock for the binary under test. That of kubectl stays right.

use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::{Up, run};

pub struct Clock(TempDir);

impl Clock {
    pub fn shifted_by(seconds: i64) -> Self {
        let clock = Self(tempfile::tempdir().expect("a directory"));
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-xc", "-", "-ldl", "-o"]);
        run(compiler.arg(clock.0.path().join("clock.so")), include_str!("shifted_clock.c")).ok();
        clock.shift(seconds);
        clock
    }

    /// The variables that give a process this clock.
    pub fn environment(&self) -> [(&'static str, PathBuf); 2] {
        let path = self.0.path();
        [("LD_PRELOAD", path.join("clock.so")), ("CLOCK_SHIFT", path.join("shift"))]
    }

    pub fn of(&self, up: Up) -> Up {
        self.environment().into_iter().fold(up, |up, (name, value)| up.env(name, value))
    }

    /// Sets the distance from real time, also for running processes.
    pub fn shift(&self, seconds: i64) {
        let new = self.0.path().join("new");
        std::os::unix::fs::symlink(seconds.to_string(), &new).expect("writable");
        std::fs::rename(new, self.0.path().join("shift")).expect("writable");
    }
}
