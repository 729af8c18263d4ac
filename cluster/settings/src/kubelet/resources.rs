//! Flags for reserved resources, eviction and the shutdown of the host.

use std::collections::BTreeMap;
use std::time::Duration;

use base::order::CollectOrdered;
use kubelet_lite::eviction::{self, Amount, Signal, Threshold};
use kubelet_lite::node::machine::Capacity;
use kubelet_lite::pod::types::CRITICAL_PRIORITY;
use kubelet_lite::{KubeletConfig, shutdown};
use local::exit::Usage;
use objects::quantity::Quantity;

use crate::declaration::Declared;

const SYSTEM_BUS: &str = "/run/dbus/system_bus_socket";

/// A resource that can be reserved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Resource {
    Cpu,
    Memory,
    Storage,
    Pids,
}

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Nodes)]
pub struct ResourceOptions {
    /// Resources that are kept from pods: cpu=500m,memory=1Gi,ephemeral-storage=1Gi,pid=1000 [default: 10% of
    /// process ids, and on servers and agents 33% of memory up to 512Mi]
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = reserved)]
    system_reserved: Vec<(Resource, u64)>,
    /// Added to --system-reserved
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = reserved)]
    kube_reserved: Vec<(Resource, u64)>,
    /// Thresholds at which pods are evicted at once: memory.available<1Gi,nodefs.available<10% [default: 100Mi
    /// of memory, 1% of inodes, 5% of process ids, and 5% of the disk up to 2Gi, or 100Mi within `up`]
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = threshold)]
    eviction_hard: Vec<Threshold>,
    /// Thresholds at which pods are evicted after a grace period
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = threshold)]
    eviction_soft: Vec<Threshold>,
    /// Grace periods of --eviction-soft: memory.available=90s
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = grace_period)]
    eviction_soft_grace_period: Vec<(Signal, Duration)>,
    /// Maximum termination grace period at a soft threshold; negative for the pod's own
    #[arg(long, value_name = "SECONDS", default_value_t = 0, allow_negative_numbers = true)]
    eviction_max_pod_grace_period: i64,
    /// Margins above the thresholds at which evictions end: nodefs.available=1Gi
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = margin)]
    eviction_minimum_reclaim: Vec<(Signal, Amount)>,
    /// Time for which a pressure condition outlasts its cause [default: 5m, or 30s within `up`]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    eviction_pressure_transition_period: Option<Duration>,
    /// Time by which a shutdown of the host is delayed to end the pods; needs systemd-logind
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = duration)]
    #[setting(ignored_in_tests)]
    shutdown_grace_period: Duration,
    /// Final share of --shutdown-grace-period, reserved for critical pods
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = duration)]
    #[setting(ignored_in_tests)]
    shutdown_grace_period_critical_pods: Duration,
    /// Shutdown grace periods in seconds by minimum pod priority, instead of the two flags above: 0=60,1000=10
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = stage, conflicts_with = "shutdown_grace_period")]
    #[setting(ignored_in_tests)]
    shutdown_grace_period_by_pod_priority: Vec<(i32, u32)>,
}

impl ResourceOptions {
    pub fn check(&self) -> Result<(), Usage> {
        let lacks_period =
            |soft: &Threshold| find(&self.eviction_soft_grace_period, soft.signal).is_none();
        let fault = if self.eviction_soft.iter().any(lacks_period) {
            "each signal of --eviction-soft needs an entry in --eviction-soft-grace-period"
        } else if self.shutdown_grace_period_critical_pods > self.shutdown_grace_period {
            "--shutdown-grace-period-critical-pods is a part of --shutdown-grace-period and cannot be longer"
        } else {
            return Ok(());
        };
        Err(Usage(fault.to_owned()))
    }

    /// The reservations and the policy of eviction that `config` has give the defaults.
    pub fn apply(&self, config: &mut KubeletConfig) {
        config.reserved = self.reserved(&config.reserved);
        config.eviction = self.eviction(config.eviction.clone());
        // A simulated node evicts for no default.
        let thresholds =
            if config.is_simulated() { &self.eviction_hard } else { &config.eviction.thresholds };
        config.eviction_margin = hard_margin(thresholds, &config.capacity);
        config.shutdown = self.shutdown();
    }

    /// A resource that a flag names loses its default.
    fn reserved(&self, defaults: &Capacity) -> Capacity {
        let sum = |resource: Resource, default: u64| {
            let all = self.system_reserved.iter().chain(&self.kube_reserved);
            let named = all.filter(|entry| entry.0 == resource).map(|entry| entry.1);
            named.reduce(u64::saturating_add).unwrap_or(default)
        };
        Capacity {
            milli_cpu: sum(Resource::Cpu, defaults.milli_cpu),
            memory_bytes: sum(Resource::Memory, defaults.memory_bytes),
            ephemeral_storage_bytes: sum(Resource::Storage, defaults.ephemeral_storage_bytes),
            pids: sum(Resource::Pids, defaults.pids),
            ..Capacity::default()
        }
    }

    fn eviction(&self, mut policy: eviction::Policy) -> eviction::Policy {
        if let Some(period) = self.eviction_pressure_transition_period {
            policy.transition_period = period;
        }
        policy.max_pod_grace_seconds = self.eviction_max_pod_grace_period;
        if !self.eviction_hard.is_empty() {
            policy.thresholds.clone_from(&self.eviction_hard);
        }
        for &soft in &self.eviction_soft {
            let grace_period = find(&self.eviction_soft_grace_period, soft.signal);
            policy.thresholds.push(Threshold { grace_period, ..soft });
        }
        for rule in &mut policy.thresholds {
            rule.reclaim =
                find(&self.eviction_minimum_reclaim, rule.signal).unwrap_or(rule.reclaim);
        }
        policy
    }

    fn shutdown(&self) -> Option<shutdown::Policy> {
        let periods = [self.shutdown_grace_period, self.shutdown_grace_period_critical_pods];
        let stages: BTreeMap<_, _> =
            match periods.map(|time| time.as_secs().try_into().unwrap_or(u32::MAX)) {
                [0, _] => self.shutdown_grace_period_by_pod_priority.iter().copied().collect_map(),
                [whole, critical] => {
                    [(0, whole - critical), (CRITICAL_PRIORITY, critical)].into_iter().collect_map()
                }
            };
        let address = std::env::var("DBUS_SYSTEM_BUS_ADDRESS").unwrap_or_default();
        let bus = address.split([',', ';']).find_map(|part| part.strip_prefix("unix:path="));
        (!stages.is_empty())
            .then(|| shutdown::Policy { stages, bus: bus.unwrap_or(SYSTEM_BUS).into() })
    }
}

/// The amounts below which pods are evicted at once.
fn hard_margin(thresholds: &[Threshold], capacity: &Capacity) -> Capacity {
    let most = |signal: Signal, whole: u64| {
        let hard =
            thresholds.iter().filter(|one| one.signal == signal && one.grace_period.is_none());
        hard.map(|one| one.minimum.of(whole)).max().unwrap_or(0)
    };
    Capacity {
        memory_bytes: most(Signal::Memory, capacity.memory_bytes),
        ephemeral_storage_bytes: most(Signal::Disk, capacity.ephemeral_storage_bytes),
        ..Capacity::default()
    }
}

fn find<T: Copy>(list: &[(Signal, T)], signal: Signal) -> Option<T> {
    list.iter().find(|entry| entry.0 == signal).map(|entry| entry.1)
}

fn split(text: &str, sign: char) -> Result<(&str, &str), String> {
    text.split_once(sign).ok_or_else(|| format!("NAME{sign}VALUE is expected"))
}

fn threshold(text: &str) -> Result<Threshold, String> {
    let (signal, amount) = split(text, '<')?;
    Ok(Threshold::hard(signal.parse()?, amount.parse()?))
}

fn margin(text: &str) -> Result<(Signal, Amount), String> {
    let (signal, amount) = split(text, '=')?;
    Ok((signal.parse()?, amount.parse()?))
}

fn grace_period(text: &str) -> Result<(Signal, Duration), String> {
    let (signal, period) = split(text, '=')?;
    Ok((signal.parse()?, duration(period)?))
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    base::duration::parse(text).or(Err("a duration such as 90s is expected"))
}

fn stage(text: &str) -> Result<(i32, u32), &'static str> {
    let (priority, seconds) = text.split_once('=').unwrap_or_default();
    priority.parse().ok().zip(seconds.parse().ok()).ok_or("PRIORITY=SECONDS is expected")
}

fn reserved(text: &str) -> Result<(Resource, u64), String> {
    let (name, amount) = split(text, '=')?;
    let amount = Quantity::parse(amount).ok().filter(|amount| !amount.is_negative());
    let amount = amount.ok_or("a quantity such as 500m or 1Gi is expected")?;
    let (resource, amount) = match name {
        "cpu" => (Resource::Cpu, amount.milli_value()),
        "memory" => (Resource::Memory, amount.value()),
        "ephemeral-storage" => (Resource::Storage, amount.value()),
        "pid" => (Resource::Pids, amount.value()),
        _ => return Err("only cpu, memory, ephemeral-storage and pid can be reserved".to_owned()),
    };
    Ok((resource, amount.unsigned_abs()))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::kubelet::options::Cli;

    #[test]
    fn reservations_add_up_and_periods_are_divided() {
        let line = "kubelet --kubeconfig=k --system-reserved=cpu=1,memory=1 --kube-reserved=memory=20,pid=0 \
            --eviction-hard=memory.available<30% --shutdown-grace-period=30s \
            --shutdown-grace-period-critical-pods=10s";
        let options =
            Cli::try_parse_from(line.split(' ')).expect("accepted").options.common.resources;
        let all = Capacity {
            memory_bytes: 1000,
            ephemeral_storage_bytes: 7,
            pids: 9,
            ..Capacity::default()
        };
        assert_eq!(
            options.reserved(&all),
            Capacity { milli_cpu: 1000, memory_bytes: 21, pids: 0, ..all.clone() }
        );
        let margin = Capacity { memory_bytes: 300, ..Capacity::default() };
        assert_eq!(hard_margin(&options.eviction_hard, &all), margin);
        assert_eq!(options.eviction(eviction::Policy::keeping_free(0, 0)).thresholds.len(), 1);
        assert_eq!(
            options.shutdown().expect("a policy").stages,
            [(0, 20), (CRITICAL_PRIORITY, 10)].into()
        );
    }
}
