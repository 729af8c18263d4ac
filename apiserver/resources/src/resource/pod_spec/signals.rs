//! Signals that can stop a container.

use objects::validation::FieldError;

/// Sorted as text, as upstream lists them.
const LINUX: [&str; 65] = [
    "SIGABRT",
    "SIGALRM",
    "SIGBUS",
    "SIGCHLD",
    "SIGCLD",
    "SIGCONT",
    "SIGFPE",
    "SIGHUP",
    "SIGILL",
    "SIGINT",
    "SIGIO",
    "SIGIOT",
    "SIGKILL",
    "SIGPIPE",
    "SIGPOLL",
    "SIGPROF",
    "SIGPWR",
    "SIGQUIT",
    "SIGRTMAX",
    "SIGRTMAX-1",
    "SIGRTMAX-10",
    "SIGRTMAX-11",
    "SIGRTMAX-12",
    "SIGRTMAX-13",
    "SIGRTMAX-14",
    "SIGRTMAX-2",
    "SIGRTMAX-3",
    "SIGRTMAX-4",
    "SIGRTMAX-5",
    "SIGRTMAX-6",
    "SIGRTMAX-7",
    "SIGRTMAX-8",
    "SIGRTMAX-9",
    "SIGRTMIN",
    "SIGRTMIN+1",
    "SIGRTMIN+10",
    "SIGRTMIN+11",
    "SIGRTMIN+12",
    "SIGRTMIN+13",
    "SIGRTMIN+14",
    "SIGRTMIN+15",
    "SIGRTMIN+2",
    "SIGRTMIN+3",
    "SIGRTMIN+4",
    "SIGRTMIN+5",
    "SIGRTMIN+6",
    "SIGRTMIN+7",
    "SIGRTMIN+8",
    "SIGRTMIN+9",
    "SIGSEGV",
    "SIGSTKFLT",
    "SIGSTOP",
    "SIGSYS",
    "SIGTERM",
    "SIGTRAP",
    "SIGTSTP",
    "SIGTTIN",
    "SIGTTOU",
    "SIGURG",
    "SIGUSR1",
    "SIGUSR2",
    "SIGVTALRM",
    "SIGWINCH",
    "SIGXCPU",
    "SIGXFSZ",
];

const WINDOWS: [&str; 2] = ["SIGKILL", "SIGTERM"];

/// Validates a stop signal for the operating system `os`, which the pod must name.
pub(super) fn validate(signal: &str, os: &str, path: String) -> Option<FieldError> {
    let known: &[&str] = match os {
        "" => {
            let detail = "may not be set for containers with empty `spec.os.name`";
            return Some(FieldError::forbidden(path, detail));
        }
        "linux" => &LINUX,
        "windows" => &WINDOWS,
        // An unknown system is refused elsewhere.
        _ => return None,
    };
    (!known.contains(&signal)).then(|| FieldError::not_supported(path, signal, known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_depend_on_the_system() {
        assert!(LINUX.is_sorted());
        let check =
            |signal, os| validate(signal, os, "s".to_owned()).map(|error| error.to_string());
        assert_eq!(check("SIGUSR1", "linux"), None);
        assert_eq!(
            check("SIGUSR1", "windows").as_deref(),
            Some("s: Unsupported value: \"SIGUSR1\": supported values: \"SIGKILL\", \"SIGTERM\"")
        );
        assert!(check("SIGTERM", "").is_some());
    }
}
