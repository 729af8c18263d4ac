//! Upstream's flags and configuration file, translated into the flags of this program.

use std::ffi::OsString;
use std::path::PathBuf;

#[cfg(feature = "node")]
use clap::CommandFactory;
use clap::error::ErrorKind;
use findings::{Findings, Unread};
use local::exit::Usage;

use super::config_file;
#[cfg(feature = "node")]
use super::options::Cli;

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

/// Checks and drops the flags that this program lacks, and replaces `--config` by the file's settings.
/// As upstream, a flag wins over the file. The warning goes to standard error: the log has not started yet.
pub fn translate(arguments: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    let (kept, warning) = settle(arguments)?;
    if let Some(warning) = warning {
        eprintln!("warning: {}", local::output::error_text(&warning));
    }
    Ok(kept)
}

/// As [`translate`], for a command that reads `--config` itself. Also returns the warning.
pub fn without_unread(words: &[String]) -> Result<(Vec<String>, Option<String>), Usage> {
    let Sorted { kept, file, findings, .. } = sort(words.iter().map(OsString::from).collect())?;
    let ignored = findings.finish().map_err(|refusals| Usage(refusals.to_string()))?;
    let kept = kept.iter().map(|word| word.to_string_lossy().into_owned());
    let file = file.map(|file| format!("--config={}", file.display()));
    Ok((kept.chain(file).collect(), ignored.warning()))
}

/// A command line without the flags that this program lacks, and without `--config`.
struct Sorted {
    kept: Vec<OsString>,
    file: Option<PathBuf>,
    /// Names of the flags that win over the file.
    given: Vec<String>,
    findings: Findings,
}

fn sort(arguments: Vec<OsString>) -> Result<Sorted, Usage> {
    let (mut kept, mut file, mut given) = (Vec::new(), None, Vec::new());
    let mut findings = Findings::default();
    let mut arguments = arguments.into_iter().peekable();
    while let Some(argument) = arguments.next() {
        let text = argument.to_string_lossy().into_owned();
        let flag = text.strip_prefix("--").or(text.strip_prefix('-')).unwrap_or_default();
        let (name, inline) =
            flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
        let mut value = || {
            let next = || arguments.next_if(|next| !is_flag(&next.to_string_lossy()));
            inline.map(OsString::from).or_else(next)
        };
        given.push(name.to_owned());
        if name == "config" {
            file = Some(PathBuf::from(value().ok_or(Usage("--config needs a file".to_owned()))?));
        } else if name.ends_with("-arg") && inline.is_none() {
            // Its value may look like a flag.
            kept.push(argument);
            kept.extend(arguments.next());
        } else if let Some(setting) =
            Setting::all().find(|one| one.flag == name && one.unread.is_some())
        {
            let value = value().unwrap_or("true".into());
            setting.argument(&format!("--{name}"), &value.to_string_lossy(), &mut findings);
        } else {
            let runtime = inline.or(arguments.peek().and_then(|next| next.to_str()));
            if name == "runtime" && matches!(runtime, Some("containers" | "hollow" | "simulated")) {
                // kubeadm always writes one.
                given.push("container-runtime-endpoint".to_owned());
            }
            kept.push(argument);
        }
    }
    Ok(Sorted { kept, file, given, findings })
}

/// The arguments for clap, and the warning.
fn settle(arguments: Vec<OsString>) -> Result<(Vec<OsString>, Option<String>), Usage> {
    let Sorted { mut kept, file, given, mut findings } = sort(arguments)?;
    let origin = file.as_ref().map(|file| format!("--config {}: ", file.display()));
    let origin = origin.unwrap_or_default();
    if let Some(file) = file {
        let document =
            config_file::read(&file).map_err(|fault| Usage(format!("{origin}{fault:#}")))?;
        let read = config_file::arguments(&document, &file, &given, &mut findings);
        kept.extend(read.into_iter().map(OsString::from));
    }
    let ignored = findings.finish().map_err(|refusals| Usage(format!("{origin}{refusals}")))?;
    Ok((kept, ignored.warning().map(|warning| format!("{origin}{warning}"))))
}

/// A negative number is a value, and so is standard input.
fn is_flag(argument: &str) -> bool {
    argument.starts_with('-') && argument != "-" && argument.parse::<i64>().is_err()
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
            ("--v 2 --port 1", "port: 2\nmaxPods: 3", Ok("--port 1 --max-pods=3")),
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
            ("--anonymous-auth", "", Err("--anonymous-auth: every client")),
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
        settle(vec!["--config".into(), file.path().into()])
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
        assert_eq!(words, ["--eviction-hard=imagefs.available<15%,nodefs.available<10%"]);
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
