//! The errors of containers that failed to start, without the values of their variables. Pure.
//!
//! Runtimes quote the program that they cannot run. If its word in the spec has a `$(NAME)`, the quote may hold
//! a Secret, and events and statuses have more readers than Secrets have.

use super::types::{Container as Spec, Pod};
use crate::runtime::Container;

/// Beginnings of the quote in the messages of the shim, runc and crun.
const QUOTES: [&str; 4] = ["exec: ", "exec \"", "exec /", "executable file"];
const CAUSES: [&str; 6] = [
    "executable file not found in $PATH",
    "not found in $PATH",
    "no such file or directory",
    "permission denied",
    "is a directory",
    "exec format error",
];

/// The message with the program as the spec writes it.
pub fn conceal(spec: &Spec, message: String) -> String {
    let program = spec.command.first().or(spec.args.first()).filter(|word| word.contains("$("));
    let quote = QUOTES.iter().filter_map(|quote| message.find(quote)).min();
    let Some((program, at)) = program.zip(quote) else { return message };
    let cause = CAUSES.iter().find(|cause| message[at..].contains(**cause));
    format!("{}exec: {program:?}: {}", &message[..at], cause.unwrap_or(&"cannot be run"))
}

/// The same for the messages that the runtime keeps.
pub fn conceal_all(pod: &Pod, containers: &mut [Container]) {
    for container in containers.iter_mut().filter(|one| !one.message.is_empty()) {
        if let Some(spec) = pod.spec.container(&container.name) {
            container.message = conceal(spec, std::mem::take(&mut container.message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expanded_program_is_not_quoted() {
        let missing = "executable file not found in $PATH";
        for (program, message, wanted) in [
            (
                "a $(P)",
                format!("start: exec: \"a pw\": {missing}"),
                format!("start: exec: \"a $(P)\": {missing}"),
            ),
            (
                "/$(P)",
                "exec: \"/pw\": stat /pw: is a directory".into(),
                "exec: \"/$(P)\": is a directory".into(),
            ),
            ("$(P)", "executable file `pw` is odd".into(), "exec: \"$(P)\": cannot be run".into()),
            (
                "$(P)",
                "mount at /a: permission denied".into(),
                "mount at /a: permission denied".into(),
            ),
            ("/a", "exec: \"/a\": stat /a: odd".into(), "exec: \"/a\": stat /a: odd".into()),
        ] {
            let spec = Spec { command: vec![program.to_owned()], ..Spec::default() };
            assert_eq!(conceal(&spec, message), wanted);
            assert_eq!(conceal(&spec, wanted.clone()), wanted, "a second pass changes nothing");
        }
    }
}
