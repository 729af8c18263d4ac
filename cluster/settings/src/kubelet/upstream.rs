//! Upstream's flags and configuration file, translated into the flags of this program.

use std::ffi::OsString;
#[cfg(feature = "node")]
use std::path::PathBuf;

use clap::error::ErrorKind;
#[cfg(feature = "node")]
use clap::{Args, CommandFactory};
use findings::{Findings, Unread};
use local::exit::Usage;

#[cfg(feature = "node")]
use super::config_file;
#[cfg(feature = "node")]
use super::options::{Cli, Options};
#[cfg(feature = "node")]
use crate::flags::named_values;
use crate::upstream::{CommandLine, Part, Settled};

/// A line of [`kubernetes::KUBELET_SETTINGS`].
pub struct Setting {
    pub field: &'static str,
    pub flag: &'static str,
    /// `None` if this program has the flag.
    unread: Option<Unread>,
}

impl Setting {
    pub fn all() -> impl Iterator<Item = Self> {
        kubernetes::KUBELET_SETTINGS.lines().filter(|line| !line.starts_with('#')).filter_map(
            |line| {
                let mut columns = line.split('|').map(str::trim);
                let (field, flag) = columns.next()?.split_once(' ')?;
                let unread = columns.next().map(|usual| match columns.next() {
                    Some(reason) => Unread::behaviour(field, usual, reason),
                    None => Unread::tuning(field, usual),
                });
                Some(Self { field, flag: flag.trim(), unread })
            },
        )
    }

    /// The argument that sets the value, if one is needed. `name` is the field or flag as the user has it.
    pub fn argument(&self, name: &str, value: &str, findings: &mut Findings) -> Option<String> {
        if let Some(unread) = self.unread {
            match self.field {
                "featureGates" => findings.feature_gates(name, value),
                _ => unread.judge(name, value, findings),
            }
            return None;
        }
        let argument = format!("--{}={value}", self.flag);
        #[cfg(feature = "node")]
        if let Some(fault) =
            value_fault(Cli::command().try_get_matches_from(["kubelet", &argument]))
        {
            findings.refuse(name, fault);
            return None;
        }
        Some(argument)
    }
}

/// The first paragraph of clap's refusal of a value, without the name of the flag.
pub fn value_fault(parsed: Result<clap::ArgMatches, clap::Error>) -> Option<String> {
    let kinds = [ErrorKind::ValueValidation, ErrorKind::InvalidValue];
    let message = parsed.err().filter(|error| kinds.contains(&error.kind()))?.to_string();
    let message = message.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
    let (value, rest) = message.split_once(" for '--").unwrap_or((message, ""));
    let advice = rest.split_once('\'').unwrap_or_default().1;
    Some(format!("{value}{}", advice.replace("\n  ", " ")))
}

/// Drops the flags that this program lacks, and replaces `--config` by the file's settings.
/// As upstream, a flag wins over the file.
#[cfg(feature = "node")]
pub fn translate(arguments: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    settle(arguments).map(Settled::warn)
}

/// As [`translate`], for a command that reads `--config` itself. `options` adds its flags. Also returns the warnings.
pub fn without_unread(
    words: &[String],
    options: fn(clap::Command) -> clap::Command,
) -> Result<(Vec<String>, Vec<String>), Usage> {
    let line =
        CommandLine::read_with_unset(Part::Kubelet, words.iter().map(OsString::from).collect());
    let Settled { words, warnings } = line.finish(options)?;
    Ok((words.iter().map(|word| word.to_string_lossy().into_owned()).collect(), warnings))
}

#[cfg(feature = "node")]
fn settle(arguments: Vec<OsString>) -> Result<Settled, Usage> {
    let given = overriding_names(&arguments);
    let mut line = CommandLine::read(Part::Kubelet, arguments);
    let Some(file) = line.take("config").map(PathBuf::from) else {
        return line.finish(Options::augment_args);
    };
    let origin = format!("--config {}", file.display());
    let document =
        config_file::read(&file).map_err(|fault| Usage(format!("{origin}: {fault:#}")))?;
    let read = config_file::arguments(&document, &file, &given, &mut line.findings);
    let with_origin = |text: String| format!("{origin}: {text}");
    let mut settled =
        line.finish(Options::augment_args).map_err(|usage| Usage(with_origin(usage.0)))?;
    settled.words.extend(read.into_iter().map(OsString::from));
    settled.warnings = settled.warnings.into_iter().map(with_origin).collect();
    Ok(settled)
}

/// The names of the flags that win over the file.
#[cfg(feature = "node")]
fn overriding_names(arguments: &[OsString]) -> Vec<String> {
    let words: Vec<_> = arguments.iter().map(|word| word.to_string_lossy()).collect();
    let flags = named_values(words.iter().map(|word| &**word));
    let overridden = |(name, value): (String, String)| match (name.as_str(), value.as_str()) {
        // kubeadm always writes an endpoint.
        ("runtime", "containers" | "hollow" | "simulated") => {
            "container-runtime-endpoint".to_owned()
        }
        ("logging-format", _) => "log-format".to_owned(),
        _ => name.replace('_', "-"),
    };
    flags.into_iter().map(overridden).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n";

    #[test]
    fn files_and_flags_become_flags_or_errors() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("config.yaml");
        for (flags, content, wanted) in [
            ("--v 2 --port 1", "port: 2\nmaxPods: 3", Ok("--port=1 --max-pods=3")),
            ("", "syncFrequency: 0s\nmemorySwap: {}\nlogging: {verbosity: 0}", Ok("")),
            ("--runtime hollow", "containerRuntimeEndpoint: unix:///s", Ok("--runtime hollow")),
            (
                "",
                "evictionHard: {memory.available: 1Gi}",
                Ok("--eviction-hard=memory.available<1Gi"),
            ),
            (
                "",
                "registerWithTaints: [{key: a, effect: NoExecute}]",
                Ok("--register-with-taints=a=:NoExecute"),
            ),
            (
                "",
                "allowedUnsafeSysctls: [net.core.somaxconn, kernel.msg*]",
                Ok("--allowed-unsafe-sysctls=net.core.somaxconn,kernel.msg*"),
            ),
            ("", "allowedUnsafeSysctls: [vm.swappiness]", Err("not known to be namespaced")),
            ("", "staticPodPath: pods", Ok("--pod-manifest-path=DIR/pods")),
            (
                "--read-only-port=0 --make-iptables-util-chains=true",
                "eventRecordQPS: 5\npodPidsLimit: -1\nprotectKernelDefaults: true",
                Ok("--event-qps=5 --pod-max-pids=-1 --protect-kernel-defaults=true"),
            ),
            (
                "",
                "streamingConnectionIdleTimeout: 5m\ntlsMinVersion: VersionTLS13",
                Ok("--streaming-connection-idle-timeout=5m --tls-min-version=VersionTLS13"),
            ),
            ("", "tlsCipherSuites: [TLS_AES_128_GCM_SHA256, TLS_X]", Err("value 'TLS_X'")),
            ("", "readOnlyPort: 10255", Err("readOnlyPort: there is no port")),
            ("--anonymous-auth --read-only-port 10255", "", Ok("")),
            (
                "--pod-manifest-path= --anonymous-auth false --node-ip=::",
                "staticPodPath: pods",
                Ok("--node-ip=::"),
            ),
            (
                "",
                "authentication: {webhook: {enabled: false}}",
                Ok("--authentication-token-webhook=false"),
            ),
            ("--eviction-hard=", "", Err("does not turn eviction off")),
            ("--enable-server=false", "readOnlyPort: 1", Err("2 settings")),
            ("", "authorization: {mode: AlwaysAllow}", Err("leave it out, or use Webhook")),
            ("", "clusterDNS: [10.0.0.1, 10.0.0.2]", Err("keep the first")),
            ("", "maxPod: 1", Err("maxPod: unknown field; write maxPods")),
            ("", "evictionHard: {memory: 1}", Err("evictionHard: invalid value")),
            ("", "port: [", Err("config.yaml")),
        ] {
            std::fs::write(&file, format!("{HEAD}{content}")).expect("written");
            let arguments = flags.split_whitespace().chain(["--config"]).map(OsString::from);
            match translate(arguments.chain([file.clone().into()]).collect()) {
                Ok(words) => {
                    let line = words
                        .join(" ".as_ref())
                        .to_string_lossy()
                        .replace(&*directory.path().to_string_lossy(), "DIR");
                    assert_eq!(Ok(line.as_str()), wanted);
                }
                Err(Usage(error)) => {
                    assert!(wanted.is_err_and(|part| error.contains(part)), "{error}")
                }
            }
        }
    }

    fn outcome(content: &str) -> Result<(Vec<OsString>, Option<String>), Usage> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), format!("{HEAD}{content}")).expect("written");
        let Settled { words, mut warnings } = settle(vec!["--config".into(), file.path().into()])?;
        Ok((words, warnings.pop()))
    }

    #[test]
    fn the_table_tells_which_flags_this_program_has() {
        let command = Cli::command();
        for Setting { field, flag, unread } in Setting::all() {
            let has_flag = command.get_arguments().any(|own| own.get_long() == Some(flag));
            assert_eq!(has_flag, unread.is_none(), "{field}");
        }
    }

    #[test]
    fn upstreams_defaults_pass_silently() {
        let (words, warning) = outcome(
            "authentication: {webhook: {enabled: true, cacheTTL: 2m0s}, x509: {}}\n\
             authorization: {webhook: {cacheAuthorizedTTL: 5m0s, cacheUnauthorizedTTL: 30s}}\n\
             cgroupsPerQOS: true\nenforceNodeAllocatable: [pods]\nfailCgroupV1: true\n\
             featureGates: {RotateKubeletServerCertificate: true}\nmaxOpenFiles: 1000000\n\
             oomScoreAdj: -999\nserializeImagePulls: true\nmemoryThrottlingFactor: 0.9\n\
             evictionHard: {imagefs.available: 15%, nodefs.available: 10%}",
        )
        .expect("accepted");
        let thresholds = "--eviction-hard=imagefs.available<15%,nodefs.available<10%";
        assert_eq!(words, ["--authentication-token-webhook=true", thresholds]);
        assert_eq!(warning, None);
    }

    #[test]
    fn tuning_is_one_warning_and_refusals_come_at_once() {
        let tuning =
            "containerLogMaxWorkers: 3\nfileCheckFrequency: 40s\nkubeReserved: {cpu: 1, pid: 9}";
        let (words, warning) = outcome(tuning).expect("accepted");
        assert_eq!(words, ["--kube-reserved=cpu=1,pid=9"]);
        let list = "containerLogMaxWorkers, fileCheckFrequency";
        assert!(warning.as_ref().is_some_and(|text| text.ends_with(list)), "{warning:?}");
        let Usage(refusals) =
            outcome("MaxPods: 1\ncgroupDriver: x\ncpuManagerPolicy: static").expect_err("refused");
        for part in ["3 settings", "write maxPods", "cgroupfs, systemd", "or use none"] {
            assert!(refusals.contains(part), "{refusals}");
        }
    }
}
