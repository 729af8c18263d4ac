//! Upstream's program names, and those of their flags that are not options here.

use std::ffi::OsString;

use findings::Findings;
use local::exit::Usage;

const COMMANDS: [&str; 2] = ["controller-manager", "scheduler"];

/// Prefixes of flags, and the reason why they are refused.
const REFUSED: [(&[&str], &str); 6] = [
    (
        &["authentication-token-webhook-cache-", "authorization-webhook-cache-"],
        "reviews are not cached",
    ),
    (&["concurrent-", "kube-api-"], "workers are fixed, and requests are not rate-limited"),
    (&["cloud-", "configure-cloud-routes"], "there are no cloud controllers"),
    (&["emulated-version"], "features cannot be chosen"),
    (&["profiling", "contention-profiling"], "there are no profiles"),
    (&["master"], "the server is named in --kubeconfig"),
];

/// Flags that say what happens anyway.
const AGREED: [&str; 6] = [
    "profiling=false",
    "contention-profiling=false",
    "leader-elect-resource-lock=leases",
    "authentication-tolerate-lookup-failure=true",
    // kubeadm's way to say that the authority is external.
    "cluster-signing-cert-file=",
    "cluster-signing-key-file=",
];

/// Turns a call as `kube-scheduler` into `coracle scheduler`, and settles upstream's flags. The
/// arguments of other commands are returned as they are.
pub fn translate(name: &str, mut arguments: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    if let Some(command) = name.strip_prefix("kube-").filter(|rest| COMMANDS.contains(rest)) {
        arguments.splice(..1, ["coracle".into(), command.into()]);
    }
    if !arguments.get(1).is_some_and(|given| COMMANDS.iter().any(|command| given == command)) {
        return Ok(arguments);
    }
    let (mut arguments, mut translated) = (arguments.into_iter(), Vec::new());
    while let Some(argument) = arguments.next() {
        let flag = argument
            .to_str()
            .filter(|text| text.starts_with('-'))
            .unwrap_or_default()
            .trim_start_matches('-');
        let name = flag.split('=').next().unwrap_or_default();
        if AGREED.contains(&flag) {
            continue;
        }
        if let Some((_, reason)) = REFUSED
            .iter()
            .find(|(prefixes, _)| prefixes.iter().any(|prefix| name.starts_with(prefix)))
        {
            return Err(Usage(format!("--{name} is not supported: {reason}; leave it out")));
        }
        if name == "feature-gates" {
            let gates = match flag.split_once('=') {
                Some((_, gates)) => gates.to_owned(),
                None => arguments.next().unwrap_or_default().to_string_lossy().into_owned(),
            };
            let mut findings = Findings::default();
            findings.feature_gates("--feature-gates", &gates);
            if let Err(refusals) = findings.finish() {
                return Err(Usage(refusals.to_string()));
            }
        } else if matches!(name, "v" | "logging-format") {
            // The same in all of upstream's programs.
            let value = if name == flag { arguments.next() } else { None };
            translated.extend(crate::api::upstream::translate(
                [argument].into_iter().chain(value).collect(),
            )?);
        } else {
            translated.push(argument);
        }
    }
    Ok(translated)
}
