//! Scores for the kernel's out-of-memory killer, which spares processes with a low one.
//!
//! Each change is best effort: lowering a score needs CAP_SYS_RESOURCE, which even root may lack.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::fs::{Mode, OFlags};

/// The `oom_score_adj` of a process: a pid or `self`.
pub fn score(process: &str) -> Option<i32> {
    fs::read_to_string(file(process)).ok()?.trim().parse().ok()
}

pub fn set_score(process: &str, score: i32) {
    let _ = fs::write(file(process), score.to_string());
}

/// Keeps a helper program from inheriting this process's protection.
pub fn unprotect(command: &mut Command) -> &mut Command {
    match score("self").is_some_and(|own| own < 0) {
        true => start_with_score(command, 0),
        false => command,
    }
}

/// Gives a program its score before it can have children.
pub fn start_with_score(command: &mut Command, score: i32) -> &mut Command {
    let text = score.to_string();
    let set = move || {
        let flags = OFlags::WRONLY | OFlags::CLOEXEC;
        if let Ok(file) = rustix::fs::open(c"/proc/self/oom_score_adj", flags, Mode::empty()) {
            let _ = rustix::io::write(file, text.as_bytes());
        }
        Ok(())
    };
    // SAFETY: the closure makes system calls only, and allocates nothing.
    unsafe { command.pre_exec(set) }
}

fn file(process: &str) -> String {
    format!("/proc/{process}/oom_score_adj")
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_program_starts_with_its_own_score() {
        let before = score("self");
        let mut command = Command::new("cat");
        let output = start_with_score(command.arg(file("self")), 1000).output().expect("cat runs");
        assert_eq!((&*output.stdout, score("self")), (&b"1000\n"[..], before));
    }
}
