//! Upstream's names for the programs that run alone, and the translation of their flags.

use std::ffi::OsString;

use local::exit::Usage;
use settings::api::alone::Options as ApiOptions;
use settings::upstream::{self, Part};

use crate::component::{ControllerOptions, SchedulerOptions};

/// Turns a call as `kube-scheduler` into `coracle scheduler`, and settles upstream's flags. The arguments of other
/// commands are returned as they are.
pub fn translate(name: &str, mut arguments: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    if let Some(command @ ("controller-manager" | "scheduler")) = name.strip_prefix("kube-") {
        arguments.splice(..1, ["coracle".into(), command.into()]);
    }
    let command = arguments.get(1).and_then(|command| command.to_str());
    match (name, command) {
        ("kube-apiserver", _) | (_, Some("apiserver")) => {
            upstream::translate::<ApiOptions>(Part::ApiServer, arguments)
        }
        (_, Some("controller-manager")) => {
            upstream::translate::<ControllerOptions>(Part::Controllers, arguments)
        }
        (_, Some("scheduler")) => {
            upstream::translate::<SchedulerOptions>(Part::Scheduler, arguments)
        }
        #[cfg(feature = "node")]
        (_, Some("proxy")) => upstream::translate::<crate::proxy::Options>(Part::Proxy, arguments),
        _ => Ok(arguments),
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use clap::{Args, Command};
    use settings::kubelet::options::Options as KubeletOptions;

    use super::*;

    /// The flags of upstream that are refused at their default, or that neither the table nor the program knows.
    fn faults<A: Args>(part: Part, required: &[&str]) -> Vec<String> {
        let command = Command::new("program").no_binary_name(true);
        let mut command = A::augment_args(settings::logging::LogOptions::augment_args(command));
        let mut faults = Vec::new();
        for flag in part.flags() {
            let name = flag.name;
            let translated = |value: &str| {
                upstream::translate::<A>(part, vec![format!("--{name}={value}").into()])
            };
            let parsed = translated(flag.default).and_then(|mut words| {
                words.extend(required.iter().map(OsString::from));
                let words = settings::switches::normalize(&command, &words).words;
                Ok(command.try_get_matches_from_mut(words)?)
            });
            if let Err(error) = parsed {
                faults.push(format!("{part:?} --{name}={}: {error:?}", flag.default));
            }
            let is_option = command.get_arguments().any(|option| {
                option.get_long() == Some(name)
                    || option.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
            });
            let is_kept =
                |words: Vec<OsString>| words == [OsString::from(format!("--{name}=other"))];
            let is_kept = translated("other").is_ok_and(is_kept);
            if is_kept && !is_option {
                faults.push(format!("{part:?} --{name} needs a row in the table"));
            }
            if is_option && translated("other").is_err() {
                faults.push(format!("{part:?} --{name} is an option that a row refuses"));
            }
        }
        faults
    }

    #[test]
    fn every_flag_of_upstream_has_a_verdict_and_passes_at_its_default() {
        let faults = [
            faults::<ApiOptions>(Part::ApiServer, &[]),
            faults::<ControllerOptions>(Part::Controllers, &["--kubeconfig=a"]),
            faults::<SchedulerOptions>(Part::Scheduler, &[]),
            faults::<crate::proxy::Options>(Part::Proxy, &[]),
            faults::<KubeletOptions>(Part::Kubelet, &["--kubeconfig=a"]),
        ];
        assert!(faults.iter().all(Vec::is_empty), "{faults:#?}");
    }
}
