//! Blocking access to the host: programs and sysctls.

use std::io::{self, Write};
use std::process::{Command, Stdio};

use crate::Error;

/// Characters of a program's complaint that go into an error, and so into an event.
const MAX_OUTPUT: usize = 600;

/// Runs blocking work in the network namespace that has the pods' bridge.
pub async fn on_node<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = base::task::spawn_blocking(|| network::node_netns::open(|| Ok(work()))).await;
    let done = done.unwrap_or_else(|error| Err(io::Error::other(error)));
    done.map_err(Error::io("work in the node's network"))?
}

/// Runs a program with `input` and returns its output.
pub fn run(program: &str, arguments: &[&str], input: &str) -> Result<String, Error> {
    let path = network::nat::find_program(program, std::env::var_os("PATH").as_deref());
    let mut command = Command::new(path.ok_or_else(|| Error::NoProgram(program.to_owned()))?);
    let mut child = base::oom::unprotect(&mut command)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(Error::io(format!("run {program}")))?;
    let written = child.stdin.take().expect("stdin is a pipe").write_all(input.as_bytes());
    let output = child.wait_with_output().map_err(Error::io(format!("run {program}")))?;
    if !output.status.success() {
        let output = String::from_utf8_lossy(&output.stderr);
        let output = output.trim().chars().take(MAX_OUTPUT).collect();
        return Err(Error::Program { program: program.to_owned(), output });
    }
    written.map_err(Error::io(format!("write to {program}")))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// A value below `/proc/sys/net`.
pub fn sysctl(name: &str) -> Option<u64> {
    std::fs::read_to_string(format!("/proc/sys/net/{name}")).ok()?.trim().parse().ok()
}

/// Writes only if the value differs, since `/proc/sys` is read-only in most containers.
pub fn set_sysctl(name: &str, value: u64) -> Result<(), Error> {
    if sysctl(name) == Some(value) {
        return Ok(());
    }
    std::fs::write(format!("/proc/sys/net/{name}"), value.to_string())
        .map_err(Error::io(format!("set the sysctl net/{name}")))
}

/// Loads a module unless a sysctl of it is there.
pub fn require_module(module: &'static str, its_sysctl: &str) -> Result<(), Error> {
    if sysctl(its_sysctl).is_none() {
        run("modprobe", &[module], "").map_err(|_| Error::NoModule(module))?;
    }
    Ok(())
}
