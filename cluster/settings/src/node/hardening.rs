//! Flags of a node that hardening guides ask for, under upstream's names.

use std::num::NonZeroU32;
use std::path::Path;
use std::time::Duration;

use clap::{ArgAction, value_parser};
use client::EventRate;
use container_runtime::containers::MAX_PIDS;
use kubelet_lite::pod::policy::Policy;
use local::exit::Usage;

use crate::declaration::Declared;

/// The values that upstream's kubelet sets, or with `--protect-kernel-defaults` insists on.
const KERNEL_SETTINGS: [(&str, &str); 6] = [
    ("vm.overcommit_memory", "1"),
    ("vm.panic_on_oom", "0"),
    ("kernel.panic", "10"),
    ("kernel.panic_on_oops", "1"),
    ("kernel.keys.root_maxkeys", "1000000"),
    ("kernel.keys.root_maxbytes", "25000000"),
];

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Nodes)]
pub struct HardeningOptions {
    /// Maximum number of processes and threads in a pod, -1 for no limit [default: -1]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = value_parser!(i64).range(-1..=MAX_PIDS))]
    #[setting(ignored_in_tests)]
    #[setting(protects_unless("-1", "0"))]
    pub pod_max_pids: Option<i64>,
    /// Time without traffic after which exec, attach and port-forward end, 0 for never [default: 4h]
    #[arg(long, value_name = "DURATION", value_parser = crate::flags::duration_or_zero)]
    #[setting(ignored_in_tests)]
    #[setting(protects_unless("0", "0s"))]
    pub streaming_connection_idle_timeout: Option<Duration>,
    /// Refuse to start unless the kernel's settings are those that Kubernetes expects
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", action = ArgAction::Set)]
    #[setting(ignored_in_tests)]
    #[setting(protects_unless("false"))]
    pub protect_kernel_defaults: Option<bool>,
    /// Maximum events per second that the kubelet writes, 0 for no limit [default: 0]
    #[arg(long, value_name = "N")]
    #[setting(ignored_in_tests)]
    pub event_qps: Option<u32>,
    /// Size of a burst of events before --event-qps applies
    #[arg(long, value_name = "N", default_value = "100")]
    #[setting(ignored_in_tests)]
    pub event_burst: NonZeroU32,
    #[command(flatten)]
    pub tls: crate::tls::TlsSettings,
}

impl HardeningOptions {
    /// Upstream's default.
    const IDLE_TIMEOUT: Duration = Duration::from_secs(4 * 3600);

    pub fn check(&self) -> Result<(), Usage> {
        match self.protect_kernel_defaults {
            Some(true) => check_kernel(Path::new("/proc/sys")),
            Some(false) | None => Ok(()),
        }
    }

    /// The settings of these flags, and defaults for the rest.
    pub fn policy(&self) -> Policy {
        let idle = self.streaming_connection_idle_timeout.unwrap_or(Self::IDLE_TIMEOUT);
        let per_second = self.event_qps.and_then(NonZeroU32::new);
        Policy {
            pod_pids_limit: self.pod_max_pids.filter(|pids| *pids > 0).map(i64::unsigned_abs),
            stream_idle_timeout: Some(idle).filter(|idle| !idle.is_zero()),
            event_rate: per_second
                .map(|per_second| EventRate { per_second, burst: self.event_burst }),
            ..Policy::default()
        }
    }
}

fn check_kernel(settings: &Path) -> Result<(), Usage> {
    let holds = |name: &str, wanted: &str| {
        let found = std::fs::read_to_string(settings.join(name.replace('.', "/")));
        found.is_ok_and(|found| found.trim() == wanted)
    };
    let wrong = KERNEL_SETTINGS.iter().filter(|(name, wanted)| !holds(name, wanted));
    let wrong: Vec<_> = wrong.map(|(name, wanted)| format!("{name}={wanted}")).collect();
    if wrong.is_empty() {
        return Ok(());
    }
    Err(Usage(format!(
        "--protect-kernel-defaults: the kernel has other settings: run `sysctl -w {}` and keep \
         them in /etc/sysctl.d, or set --protect-kernel-defaults=false",
        wrong.join(" ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<HardeningOptions, String> {
        crate::flags::parse(&Vec::from_iter(line.split_whitespace()))
    }

    #[test]
    fn flags_become_limits() {
        let hours = Some(HardeningOptions::IDLE_TIMEOUT);
        for (line, wanted) in [
            ("", (None, hours, None)),
            ("--pod-max-pids -1 --event-qps 0", (None, hours, None)),
            ("--pod-max-pids 0 --streaming-connection-idle-timeout 0", (None, None, None)),
            (
                "--pod-max-pids 9 --streaming-connection-idle-timeout 5m --event-qps 5",
                (Some(9), Some(Duration::from_secs(300)), Some(5)),
            ),
        ] {
            let policy = parse(line).expect("accepted").policy();
            let rate = policy.event_rate.map(|rate| rate.per_second.get());
            assert_eq!((policy.pod_pids_limit, policy.stream_idle_timeout, rate), wanted, "{line}");
        }
        for (line, part) in [
            ("--pod-max-pids -2", "--pod-max-pids"),
            ("--event-burst 0", "--event-burst"),
            ("--tls-cipher-suites TLS_AES_128_GCM_SHA256,TLS_X", "TLS_X"),
            ("--tls-min-version VersionTLS11", "VersionTLS12"),
        ] {
            assert!(parse(line).is_err_and(|refusal| refusal.contains(part)), "{line}");
        }
    }

    #[test]
    fn kernel_settings_that_differ_are_named() {
        let settings = tempfile::tempdir().expect("a directory");
        for (name, value) in KERNEL_SETTINGS {
            let file = settings.path().join(name.replace('.', "/"));
            std::fs::create_dir_all(base::file::parent(&file)).expect("made");
            std::fs::write(file, format!("{value}\n")).expect("written");
        }
        assert!(check_kernel(settings.path()).is_ok());
        std::fs::write(settings.path().join("kernel/panic"), "0\n").expect("written");
        let Usage(refusal) = check_kernel(settings.path()).expect_err("refused");
        assert!(refusal.contains("`sysctl -w kernel.panic=10`"), "{refusal}");
    }
}
