//! The commands `coracle test` as methods. Durations are written as on the command line, such as `200ms` or `24h`.

use std::ffi::OsStr;
use std::path::Path;
use std::time::SystemTime;

use serde::Deserialize;
use time::OffsetDateTime;

use crate::{Cluster, Error};

#[derive(Deserialize)]
struct Clock {
    #[serde(with = "time::serde::rfc3339")]
    now: OffsetDateTime,
}

impl Cluster {
    /// Replaces the lists `pods` and `faults`, as far as the YAML or JSON document has them.
    pub async fn set_rules(&self, document: &str) -> Result<(), Error> {
        self.command(&["rules", "set", "-"], document).await.map(drop)
    }

    pub async fn clear_rules(&self) -> Result<(), Error> {
        self.run(&["rules", "clear"]).await
    }

    /// Adds a hollow node, with flags such as `--label=zone=a`.
    pub async fn add_node(&self, name: &str, flags: &[&str]) -> Result<(), Error> {
        self.run(&[["node", "add", name].as_slice(), flags].concat()).await
    }

    pub async fn stop_node(&self, name: &str) -> Result<(), Error> {
        self.run(&["node", "stop", name]).await
    }

    pub async fn start_node(&self, name: &str) -> Result<(), Error> {
        self.run(&["node", "start", name]).await
    }

    pub async fn remove_node(&self, name: &str) -> Result<(), Error> {
        self.run(&["node", "rm", name]).await
    }

    /// The JSON of `coracle test report FLAGS`.
    pub async fn report(&self, flags: &[&str]) -> Result<serde_json::Value, Error> {
        let arguments = [["report", "-o", "json"].as_slice(), flags].concat();
        Ok(serde_json::from_str(&self.command(&arguments, "").await?)?)
    }

    /// Runs `coracle test quiet FLAGS`, such as `--for=500ms`.
    pub async fn wait_until_quiet(&self, flags: &[&str]) -> Result<(), Error> {
        self.run(&[["quiet"].as_slice(), flags].concat()).await
    }

    /// Saves the state in the cluster's memory, or in a file for [`Options::state`](crate::Options::state).
    pub async fn save(&self, file: Option<&Path>) -> Result<(), Error> {
        self.run_with_file("save", file).await
    }

    /// Brings the running cluster back to the saved state.
    pub async fn reset(&self, file: Option<&Path>) -> Result<(), Error> {
        self.run_with_file("reset", file).await
    }

    /// The time of the cluster's clock.
    pub async fn now(&self) -> Result<SystemTime, Error> {
        let clock: Clock =
            serde_json::from_str(&self.command(&["clock", "-o", "json"], "").await?)?;
        Ok(clock.now.into())
    }

    /// Moves the cluster's clock on by a duration, or to `now`. With `--step` it stops at every timer.
    pub async fn advance(&self, duration: &str, flags: &[&str]) -> Result<(), Error> {
        self.run(&[["clock", "advance", duration].as_slice(), flags].concat()).await
    }

    async fn run(&self, arguments: &[&str]) -> Result<(), Error> {
        self.command(arguments, "").await.map(drop)
    }

    async fn run_with_file(&self, verb: &str, file: Option<&Path>) -> Result<(), Error> {
        let mut arguments = vec![OsStr::new(verb)];
        arguments.extend(file.map(Path::as_os_str));
        self.command(&arguments, "").await.map(drop)
    }
}
