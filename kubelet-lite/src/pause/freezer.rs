//! The stopping of pods' processes: by the freezer of their cgroup, or else by signals. All calls block.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use base::file::{list, optional, parent};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::runtime::host::processes::{PodProcesses, Status};

/// A process stops within microseconds, unless it waits for a disk.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_micros(200);
const V1_FILE: &str = "freezer.state";
/// Its arguments are freezers, and its input has a stopped process on each line. The kernel closes that pipe however
/// this process ends.
const JANITOR: &str = r#"trap '' HUP INT QUIT TERM; pids=
while read -r pid; do pids="$pid $pids"; done
for file; do case $file in *.state) echo THAWED ;; *) echo 0 ;; esac >"$file"; done
[ -z "$pids" ] || kill -s CONT $pids"#;

/// Processes that stand still until this is dropped, or until this process ends.
pub(super) struct Frozen {
    /// `None` on a host without a shell, where only the node's next start would resume them.
    janitor: Option<Child>,
    freezers: Vec<PathBuf>,
    /// Parents come first and continue last, so that none sees its child stopped.
    stopped: Vec<i32>,
}

impl Frozen {
    pub fn new(pods: &[&PodProcesses]) -> io::Result<Self> {
        let freezer_of = |pod: &&PodProcesses| match pod {
            PodProcesses::Freezer(file) => Some(file.clone()),
            PodProcesses::Tree(_) => None,
        };
        let freezers: Vec<PathBuf> = pods.iter().filter_map(freezer_of).collect();
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", JANITOR, "janitor"]).args(&freezers).process_group(0);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut frozen = Self { janitor: optional(shell.spawn())?, freezers, stopped: Vec::new() };
        let deadline = Instant::now() + STOP_TIMEOUT;
        for pod in pods {
            match pod {
                // The cgroup of a pod that has just ended is gone.
                PodProcesses::Freezer(file) => _ = optional(until(deadline, || freeze(file)))?,
                PodProcesses::Tree(root) => frozen.stop_tree(*root, deadline)?,
            }
        }
        Ok(frozen)
    }

    /// A process may fork until it has stopped, so the tree is read again until it has no other.
    fn stop_tree(&mut self, root: i32, deadline: Instant) -> io::Result<()> {
        let mut seen = HashSet::new();
        until(deadline, || {
            let mut is_complete = true;
            for pid in descendants(root)?.into_iter().filter(|pid| seen.insert(*pid)) {
                is_complete = false;
                // One that somebody else has stopped stays so.
                if !stands_still(pid) {
                    self.stop(pid)?;
                    until(deadline, || Ok(stands_still(pid)))?;
                }
            }
            Ok(is_complete)
        })
    }

    fn stop(&mut self, pid: i32) -> io::Result<()> {
        if let Some(input) = self.janitor.as_mut().and_then(|janitor| janitor.stdin.as_mut()) {
            input.write_all(format!("{pid}\n").as_bytes())?;
        }
        self.stopped.push(pid);
        match kill(Pid::from_raw(pid), Signal::SIGSTOP) {
            Err(nix::Error::ESRCH) => Ok(()),
            sent => Ok(sent?),
        }
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        self.freezers.iter().for_each(|file| thaw(file));
        continue_all(&self.stopped);
        // It must not end a later pause.
        if let Some(mut janitor) = self.janitor.take() {
            let _ = janitor.kill();
            let _ = janitor.wait();
        }
    }
}

pub(super) fn thaw(file: &Path) {
    let word = if file.ends_with(V1_FILE) { "THAWED" } else { "0" };
    if let Err(error) = optional(write(file, word)) {
        tracing::error!(%error, file = %file.display(), "a pod stays paused");
    }
}

/// The last continues first.
pub(super) fn continue_all(pids: &[i32]) {
    for pid in pids.iter().rev() {
        // It may have been killed.
        let _ = kill(Pid::from_raw(*pid), Signal::SIGCONT);
    }
}

/// Returns true once all processes of the group have stopped. v1 needs the order again for those that have just begun.
fn freeze(file: &Path) -> io::Result<bool> {
    if file.ends_with(V1_FILE) {
        write(file, "FROZEN")?;
        return Ok(fs::read_to_string(file)?.trim() == "FROZEN");
    }
    write(file, "1")?;
    Ok(fs::read_to_string(file.with_file_name("cgroup.events"))?.contains("frozen 1"))
}

fn write(file: &Path, word: &str) -> io::Result<()> {
    fs::File::options().write(true).open(file)?.write_all(word.as_bytes())
}

fn until(deadline: Instant, mut is_done: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    while !is_done()? {
        if Instant::now() > deadline {
            let text = format!("a pod has not paused within {} s", STOP_TIMEOUT.as_secs());
            return Err(io::Error::new(io::ErrorKind::TimedOut, text));
        }
        std::thread::sleep(POLL);
    }
    Ok(())
}

/// True if each thread has stopped or ended. A thread completes its system call first.
fn stands_still(pid: i32) -> bool {
    let threads = PathBuf::from(format!("/proc/{pid}/task"));
    let names = list(&threads).unwrap_or_default();
    names
        .iter()
        .filter_map(|name| Status::read(&threads.join(name)))
        .all(|thread| "TtZX".contains(thread.state))
}

/// The processes of a pod. 0 stands for one that this PID namespace does not show.
pub(super) fn pids(pod: &PodProcesses) -> io::Result<Vec<i32>> {
    match pod {
        PodProcesses::Freezer(file) => members(parent(file)),
        PodProcesses::Tree(root) => descendants(*root),
    }
}

fn members(group: &Path) -> io::Result<Vec<i32>> {
    let mut pids = Vec::new();
    let mut groups = vec![group.to_owned()];
    while let Some(group) = groups.pop() {
        let listed = optional(fs::read_to_string(group.join("cgroup.procs")))?.unwrap_or_default();
        pids.extend(listed.lines().filter_map(|line| line.parse::<i32>().ok()));
        groups.extend(
            list(&group)?.into_iter().map(|name| group.join(name)).filter(|path| path.is_dir()),
        );
    }
    Ok(pids)
}

/// `root` and all below it, each after its parent.
pub(super) fn descendants(root: i32) -> io::Result<Vec<i32>> {
    let mut children: HashMap<i32, Vec<i32>> = HashMap::new();
    for name in list(Path::new("/proc"))? {
        if let Some(pid) = name.to_str().and_then(|name| name.parse().ok())
            && let Some(status) = Status::of_process(pid)
        {
            children.entry(status.parent).or_default().push(pid);
        }
    }
    let mut tree = vec![root];
    let mut next = 0;
    while let Some(pid) = tree.get(next).copied() {
        tree.extend(children.remove(&pid).unwrap_or_default());
        next += 1;
    }
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A shell with a child that runs and one that is stopped, in this order.
    struct Family(Child, Vec<i32>);

    impl Family {
        fn start() -> Self {
            let mut shell = Command::new("sh");
            shell.args(["-c", "sleep 600 & sleep 600 & wait"]).process_group(0);
            let shell = shell.spawn().expect("there is a shell");
            let root = shell.id().cast_signed();
            let tree = || descendants(root).expect("there is /proc");
            ::tests::eventually("the children", || tree().len() == 3);
            let family = Self(shell, tree());
            kill(Pid::from_raw(family.1[2]), Signal::SIGSTOP).expect("it is ours");
            family.until([false, false, true]);
            family
        }

        fn until(&self, expected: [bool; 3]) {
            ::tests::eventually("the states", || {
                self.1.iter().map(|pid| stands_still(*pid)).eq(expected)
            });
        }
    }

    impl Drop for Family {
        fn drop(&mut self) {
            let _ = kill(Pid::from_raw(-self.1[0]), Signal::SIGKILL);
            let _ = self.0.wait();
        }
    }

    #[test]
    fn a_tree_stands_still_until_the_drop_or_the_end_of_the_janitors_pipe() {
        let family = Family::start();
        for is_killed in [false, true] {
            let mut frozen = Frozen::new(&[&PodProcesses::Tree(family.1[0])]).expect("it stops");
            assert!(family.1.iter().all(|pid| stands_still(*pid)));
            if is_killed {
                frozen.stopped.clear();
                frozen.janitor.as_mut().expect("there is a shell").wait().expect("it ends");
            }
            drop(frozen);
            family.until([false, false, true]);
        }
    }
}
