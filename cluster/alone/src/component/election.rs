//! Flags of leader election.

use std::time::Duration;

use client::leader;
use local::exit::Usage;
use local::node_name::host_name;
use scheduler::configuration::LeaderElection;
use settings::flags::{duration, object_name};

/// Longest `--leader-elect-lease-duration`.
const MAX_LEASE: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, clap::Args)]
pub struct Election {
    /// Work only while holding a Lease, and exit when it is lost [default: true]
    #[arg(long = "leader-elect", value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    enabled: Option<bool>,
    /// Time after which others take over a Lease that is not renewed [default: 15s]
    #[arg(long = "leader-elect-lease-duration", value_name = "DURATION")]
    lease_duration: Option<String>,
    /// Time after which a leader that cannot renew gives up [default: 10s]
    #[arg(long = "leader-elect-renew-deadline", value_name = "DURATION")]
    renew_deadline: Option<String>,
    /// Interval between attempts [default: 2s]
    #[arg(long = "leader-elect-retry-period", value_name = "DURATION")]
    retry_period: Option<String>,
    /// Name of the Lease [default: that of upstream's program]
    #[arg(long = "leader-elect-resource-name", value_name = "NAME")]
    name: Option<String>,
    /// Namespace of the Lease [default: kube-system]
    #[arg(long = "leader-elect-resource-namespace", value_name = "NAME")]
    namespace: Option<String>,
}

impl Election {
    /// Flags take precedence over the configuration file. `None` if there is no election.
    pub fn config(
        self,
        program: &str,
        file: LeaderElection,
    ) -> Result<Option<leader::Config>, Usage> {
        let time = |flag: &str, given: Option<String>, default: &str| {
            duration(given.as_deref().unwrap_or(default))
                .map_err(|fault| Usage(format!("--leader-elect-{flag}: {fault}")))
        };
        let name = |flag: &str, given: Option<String>, default: &str| {
            object_name(given.as_deref().unwrap_or(default))
                .map_err(|fault| Usage(format!("--leader-elect-{flag}: {fault}")))
        };
        let config = leader::Config {
            name: name("resource-name", self.name.or(file.resource_name), program)?,
            namespace: name(
                "resource-namespace",
                self.namespace.or(file.resource_namespace),
                "kube-system",
            )?,
            identity: format!("{}_{:016x}", host_name(), rand::random::<u64>()),
            lease_duration: time(
                "lease-duration",
                self.lease_duration.or(file.lease_duration),
                "15s",
            )?,
            renew_deadline: time(
                "renew-deadline",
                self.renew_deadline.or(file.renew_deadline),
                "10s",
            )?,
            retry_period: time("retry-period", self.retry_period.or(file.retry_period), "2s")?,
        };
        if ![config.retry_period, config.renew_deadline, config.lease_duration, MAX_LEASE]
            .is_sorted_by(|a, b| a < b)
        {
            let rule = "--leader-elect-retry-period, -renew-deadline and -lease-duration must each \
                be longer than the one before, and shorter than 24h";
            return Err(Usage(rule.to_owned()));
        }
        Ok(self.enabled.or(file.leader_elect).unwrap_or(true).then_some(config))
    }
}
