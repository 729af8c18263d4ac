//! Selection of a node's runtime from the `--runtime` flag and the machine's features.

use nix::mount::{MsFlags, mount};

use runtime_contract::RuntimeKind;

use crate::containers::Unsupported;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// Never `Auto`.
    pub kind: RuntimeKind,
    /// The choice and its reason, for the log.
    pub line: String,
}

/// A feature that the machine must have: its name, and a check that fails with the reason.
pub type Check<'a> = (&'a str, &'a dyn Fn() -> Result<(), String>);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(
        "runtime containers is not possible here: {check}: {reason}; --runtime hollow needs nothing of the machine"
    )]
    Impossible { check: String, reason: String },
}

/// Selects the runtime. The first check that fails rules out containers: `Auto` then falls back to
/// hollow pods, `Containers` is an error.
pub fn choose(requested: RuntimeKind, checks: &[Check<'_>]) -> Result<Choice, Error> {
    let failed = || checks.iter().find_map(|(name, check)| Some((*name, check().err()?)));
    match requested {
        RuntimeKind::Auto => Ok(match failed() {
            None => {
                let names: Vec<&str> = checks.iter().map(|(name, _)| *name).collect();
                let line =
                    format!("runtime: containers (auto: this machine has {})", names.join(", "));
                Choice { kind: RuntimeKind::Containers, line }
            }
            Some((name, reason)) => {
                let line = format!(
                    "runtime: hollow, pods are simulated (auto: containers are not possible here: {name}: {reason})"
                );
                Choice { kind: RuntimeKind::Hollow, line }
            }
        }),
        RuntimeKind::Containers => match failed() {
            None => Ok(given(requested)),
            Some((check, reason)) => Err(Error::Impossible { check: check.to_owned(), reason }),
        },
        RuntimeKind::Cri | RuntimeKind::Hollow | RuntimeKind::None => Ok(given(requested)),
    }
}

fn given(kind: RuntimeKind) -> Choice {
    Choice { kind, line: format!("runtime: {kind} (as requested)") }
}

/// Fails with a reason if the kernel does not support overlayfs.
pub fn overlayfs() -> Result<(), Unsupported> {
    let is_listed = || match std::fs::read_to_string("/proc/filesystems") {
        Ok(known) => Ok(known.split_whitespace().any(|name| name == "overlay")),
        Err(error) => Err(Unsupported::FileSystemsUnreadable(error.to_string())),
    };
    if is_listed()? {
        return Ok(());
    }
    // Fails for lack of layers, after the kernel has loaded the module; also in a user namespace.
    _ = mount(Some("overlay"), "/", Some("overlay"), MsFlags::MS_SILENT, None::<&str>);
    if is_listed()? {
        return Ok(());
    }
    Err(Unsupported::NoOverlay)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn auto_falls_back_and_logs_the_reason() {
        let yes = || Ok(());
        let no = || Err("permission denied".to_owned());
        let good: [Check<'_>; 2] = [("namespaces", &yes), ("overlayfs", &yes)];
        let bad: [Check<'_>; 2] = [("namespaces", &yes), ("cgroups", &no)];
        let kind = |asked, checks: &[Check<'_>]| choose(asked, checks).map(|choice| choice.kind);
        assert_eq!(kind(RuntimeKind::Auto, &good), Ok(RuntimeKind::Containers));
        let choice = choose(RuntimeKind::Auto, &bad).expect("a choice");
        assert_eq!(choice.kind, RuntimeKind::Hollow);
        assert!(choice.line.contains("cgroups: permission denied") && !choice.line.contains('\n'));
        assert!(choose(RuntimeKind::Containers, &bad).is_err());
        assert_eq!(kind(RuntimeKind::None, &bad), Ok(RuntimeKind::None));
        assert_eq!(kind(RuntimeKind::Cri, &bad), Ok(RuntimeKind::Cri));
    }
}
