//! Starts containers through libcontainer and commands through `join`, or both through an OCI runtime.

use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use base::error::chain;
use base::oom;
use base::system::ScratchFile;
use libcontainer::container::builder::ContainerBuilder;
use libcontainer::container::{ContainerStatus, State};
use libcontainer::oci_spec::runtime::{Process, Spec};
use libcontainer::syscall::syscall::SyscallType;
use nix::fcntl::OFlag;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, pipe2};

use super::executor::{ERROR_LIMIT, PodExecutor, reported_error};
use super::join::Join;
use super::oci::Oci;
use super::output::{Output, ShimEnds};
use super::stage::{self, Stage};
use super::{causes, device_filter, gvisor, terminal};
use crate::containers::cgroup;
use crate::containers::directory::{SECCOMP_FILE, read};
use crate::containers::handler::is_gvisor;
use crate::containers::launch::Launch;
use crate::containers::seccomp::Filter;
use crate::containers::spec::CAPABILITIES_ANNOTATION;
use runtime_contract::host::user_namespace::Ids;

/// Parameters of a process to start.
pub(super) struct Child<'a> {
    pub(super) id: &'a str,
    /// Directory of libcontainer's state, with one subdirectory per id.
    pub(super) state: &'a Path,
    /// Directory with `config.json`.
    pub(super) bundle: &'a Path,
    pub(super) oom_score_adj: Option<i32>,
    pub(super) tty: bool,
}

impl Child<'_> {
    /// Creates and starts a container. Returns the pid and the shim's ends of its streams.
    pub(super) fn start(&self, output: Output) -> Result<(i32, ShimEnds), String> {
        let _ = std::fs::remove_dir_all(self.state.join(self.id)); // Left by an earlier attempt.
        let (spec, launch) = (self.spec()?, Launch::load(self.bundle)?);
        chown(&output, &spec, &launch)?;
        let _stage = Stage::enter(&launch, &launch.staged)?;
        let bundle = self.bundle_for_hooks(&spec, &launch)?;
        if let Some(program) = &launch.program {
            let oci = Oci { program, child: self };
            let started = if is_gvisor(program) {
                gvisor::start(&oci, output)
            } else {
                oci.start(&bundle, output)
            };
            return started.map_err(|error| error.to_string());
        }
        // Forks inherit it. libcontainer sets it only for a container that joins a namespace.
        nix::sys::prctl::set_dumpable(false)
            .map_err(|errno| format!("become non-dumpable: {errno}"))?;
        let (errors, mut executor, writer) = self.executor(&spec)?;
        executor.is_first = true;
        executor.covers_dev = launch.defers_dev;
        let builder = self
            .builder(executor, output.child_stdin, output.child_stdout, output.child_stderr)?
            .as_init(bundle)
            .with_systemd(false)
            .as_sibling(false);
        let built = causes::explained(working_directory(&spec), || builder.build());
        drop(writer);
        let explain =
            |reason| reported_error(&errors).unwrap_or_else(|| with_output(reason, &output.shim));
        let (mut container, _terminal) = built.map_err(explain)?;
        let pid = container.pid().ok_or("libcontainer did not return a pid")?;
        if let Some(score) = self.oom_score_adj {
            oom::set_score(&pid.to_string(), score);
        }
        let mut ends = output.shim;
        let mut start = || {
            restrict_devices(&spec)?;
            if self.tty {
                let opened = terminal::open(pid.as_raw()).and_then(ShimEnds::of_terminal);
                ends = opened.map_err(|error| format!("terminal: {error}"))?;
            }
            container.start().map_err(|error| chain(&error))?;
            reported_error(&errors).map_or(Ok(()), Err)
        };
        if let Err(reason) = start() {
            let _ = kill(Pid::from_raw(pid.as_raw()), Signal::SIGKILL);
            return Err(reason);
        }
        Ok((pid.as_raw(), ends))
    }

    /// Runs a command in the running container whose first process is `container_pid`, with its user, environment
    /// and confinement. With a terminal, that replaces `output`.
    pub(super) fn exec(
        &self,
        container_pid: i32,
        command: Vec<String>,
        mut output: Output,
    ) -> Result<(i32, ShimEnds), String> {
        let (mut spec, launch) = (self.spec()?, Launch::load(self.bundle)?);
        if self.tty && launch.program.is_none() {
            output =
                Output::terminal(container_pid).map_err(|error| format!("terminal: {error}"))?;
        }
        chown(&output, &spec, &launch)?;
        let process = self.process(&spec, command)?;
        if let Some(program) = &launch.program {
            let description = describe(&process)?;
            // Runtimes look for the root, which a user namespace has first on the stage.
            let root = launch.staged.get(..1).filter(|_| launch.users.is_some());
            let _stage = Stage::enter(&launch, root.unwrap_or_default())?;
            self.bundle_for_hooks(&spec, &launch)?;
            let oci = Oci { program, child: self };
            return oci.exec(description.file(), output).map_err(|error| error.to_string());
        }
        spec.set_process(Some(process));
        let (errors, executor, writer) = self.executor(&spec)?;
        let join = Join {
            container_pid,
            spec: &spec,
            user_namespace: launch.users.as_ref().map(|(_, file)| file.as_path()),
            oom_score_adj: self.oom_score_adj,
            output: &output,
            executor,
        };
        let pid = join.start(&errors, writer)?;
        Ok((pid, output.shim))
    }

    fn spec(&self) -> Result<Spec, String> {
        let path = self.bundle.join("config.json");
        Spec::load(&path).map_err(|error| format!("{}: {}", path.display(), chain(&error)))
    }

    /// Hooks read `config.json`, some as the root of the pod's user namespace. That user gets a copy on the stage,
    /// where the runtime then looks for it at each call.
    fn bundle_for_hooks(&self, spec: &Spec, launch: &Launch) -> Result<PathBuf, String> {
        let (Some((ids, _)), Some(_)) = (&launch.users, spec.hooks()) else {
            return Ok(self.bundle.to_owned());
        };
        stage::show_bundle(self.bundle, ids.first)
            .map_err(|error| format!("copy config.json: {error}"))
    }

    /// The process of the container with another command.
    fn process(&self, spec: &Spec, command: Vec<String>) -> Result<Process, String> {
        let mut process = spec.process().clone().ok_or("config.json does not have a process")?;
        process.set_args(Some(command));
        process.set_terminal(Some(self.tty));
        let mut env = process.env().clone().unwrap_or_default();
        if self.tty && !env.iter().any(|pair| pair.starts_with("TERM=")) {
            env.push("TERM=xterm".to_owned());
            process.set_env(Some(env));
        }
        Ok(process)
    }

    fn executor(&self, spec: &Spec) -> Result<(File, PodExecutor, OwnedFd), String> {
        let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(|errno| errno.to_string())?;
        let annotations = spec.annotations().as_ref();
        let capabilities = annotations.and_then(|all| all.get(CAPABILITIES_ANNOTATION));
        let capabilities = capabilities.and_then(|mask| u64::from_str_radix(mask, 16).ok());
        let executor = PodExecutor {
            error_pipe: writer.as_raw_fd(),
            tty: self.tty,
            is_first: false,
            covers_dev: false,
            capabilities: capabilities.ok_or("config.json does not have the capabilities")?,
            ends_with_shim: !Ids::users().is_complete(),
            seccomp: self.seccomp()?.map(Rc::new),
        };
        Ok((reader.into(), executor, writer))
    }

    /// The filter that the runtime has compiled. A container without one has no file.
    fn seccomp(&self) -> Result<Option<Filter>, String> {
        let path = self.bundle.join(SECCOMP_FILE);
        read(&path).map_err(|error| format!("{}: {error}", path.display()))
    }

    fn builder(
        &self,
        executor: PodExecutor,
        stdin: OwnedFd,
        stdout: OwnedFd,
        stderr: OwnedFd,
    ) -> Result<ContainerBuilder, String> {
        let builder = ContainerBuilder::new(self.id.to_owned(), SyscallType::default())
            .with_executor(executor)
            .with_root_path(self.state)
            .map_err(|error| chain(&error))?;
        Ok(builder.with_stdin(stdin).with_stdout(stdout).with_stderr(stderr))
    }
}

/// Calls the `poststop` hooks of a container that has ended, as runc does when it deletes one.
pub(super) fn call_poststop(id: &str, bundle: &Path) -> Result<(), String> {
    let spec = Spec::load(bundle.join("config.json")).map_err(|error| chain(&error))?;
    let hooks = spec.hooks().as_ref().and_then(|hooks| hooks.poststop().as_ref());
    let state = State::new(id, ContainerStatus::Stopped, None, bundle.to_owned());
    libcontainer::hooks::run_hooks(hooks, Some(&state), None, None, None)
        .map_err(|error| chain(&error))
}

/// The process as a file for an OCI runtime. In memory, so that a full disk can be cleaned up.
fn describe(process: &Process) -> Result<ScratchFile, String> {
    let json = serde_json::to_vec(process).map_err(|error| error.to_string())?;
    let written =
        ScratchFile::create().and_then(|file| file.file().write_all(&json).map(|()| file));
    written.map_err(|error| format!("description of the process: {error}"))
}

fn chown(output: &Output, spec: &Spec, launch: &Launch) -> Result<(), String> {
    let uid = spec.process().as_ref().map_or(0, |process| process.user().uid());
    let root = launch.users.as_ref().map_or(0, |(ids, _)| ids.first);
    output.chown(root + uid).map_err(|error| format!("owner of the standard streams: {error}"))
}

/// libcontainer does it on v1 alone, and too widely. Privileged containers may use all devices. Without
/// root there are no rules: the host's permissions decide.
fn restrict_devices(spec: &Spec) -> Result<(), String> {
    let linux = spec.linux().as_ref();
    let rules = linux.and_then(|linux| linux.resources().as_ref()?.devices().as_ref());
    let Some([others, assigned @ ..]) = rules.map(Vec::as_slice) else { return Ok(()) };
    let group = linux.and_then(|linux| linux.cgroups_path().as_deref());
    match group.filter(|_| !others.allow()) {
        Some(group) if cgroup::is_unified() => {
            device_filter::attach(&cgroup::directory(group), assigned)
        }
        Some(group) => device_filter::deny_console(group, assigned),
        None => Ok(()),
    }
}

/// Adds what a hook has written to the container's standard error, which gets no log.
fn with_output(reason: String, ends: &ShimEnds) -> String {
    let mut bytes = vec![];
    for (end, _) in ends.streams.iter().filter(|(_, name)| *name == "stderr") {
        // The pipe does not block, and so ends with an error while a hook has it open.
        let _ = end
            .try_clone()
            .and_then(|end| File::from(end).take(ERROR_LIMIT).read_to_end(&mut bytes));
    }
    match String::from_utf8_lossy(&bytes).trim() {
        "" => reason,
        text => format!("{reason}: {text}"),
    }
}

fn working_directory(spec: &Spec) -> &Path {
    spec.process().as_ref().map_or(Path::new("/"), |process| process.cwd().as_path())
}
