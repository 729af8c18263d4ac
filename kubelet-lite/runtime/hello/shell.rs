//! `sh`: runs what `syntax` reads. It has no job control, and leaves line editing to the terminal.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{ExitStatus, exit};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::syntax::{self, Command, Error, Part, Redirect, Word};
use crate::tools::{NAMES, Outcome, fault, named, parsed};
use crate::{SIG_DFL, SIG_IGN, SIGINT, on_signal, pattern};

unsafe extern "C" {
    fn fork() -> i32;
    fn dup2(from: i32, to: i32) -> i32;
    safe fn waitpid(pid: i32, status: &mut i32, options: i32) -> i32;
}

/// Set by Ctrl-C in an interactive shell: the rest of the line is skipped.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);

extern "C" fn interrupt(_: i32) {
    INTERRUPTED.store(true, Relaxed);
}

#[derive(Default)]
struct Shell {
    /// Values, each with true if it is exported.
    variables: BTreeMap<String, (String, bool)>,
    status: i32,
    exits_on_error: bool,
    loops: usize,
    is_breaking: bool,
}

pub fn sh(args: &[&str]) -> Outcome {
    let mut shell = Shell::default();
    for (name, value) in std::env::vars_os() {
        shell.variables.insert(name.display().to_string(), (value.display().to_string(), true));
    }
    shell.set("$", &std::process::id().to_string());
    let (script, arguments) = match args {
        [] | ["-i" | "-l" | "-s"] => return shell.converse(),
        [flags @ ("-c" | "-ec" | "-ce"), script, arguments @ ..] => {
            shell.exits_on_error = flags.contains('e');
            (script.to_string(), arguments)
        }
        [file, ..] => (named(file, std::fs::read_to_string(file))?, args),
    };
    for (index, argument) in arguments.iter().enumerate() {
        shell.set(&index.to_string(), argument);
    }
    shell.set("#", &arguments.len().saturating_sub(1).to_string());
    shell.set("*", &arguments.get(1..).unwrap_or_default().join(" "));
    match syntax::parse(&script) {
        Ok(command) => Ok(shell.run(&command)),
        Err(Error::Incomplete) => Err(fault("syntax error: unexpected end of file")),
        Err(Error::Invalid(reason)) => Err(fault(&reason)),
    }
}

impl Shell {
    /// Runs the commands of standard input.
    fn converse(&mut self) -> Outcome {
        let is_interactive = io::stdin().is_terminal();
        if is_interactive {
            on_signal(SIGINT, interrupt as *const () as usize);
        }
        let mut script = String::new();
        loop {
            match (is_interactive, script.is_empty()) {
                (true, true) => {
                    eprint!("{} $ ", std::env::current_dir().unwrap_or_default().display())
                }
                (true, false) => eprint!("> "),
                (false, _) => {}
            }
            let Some(line) = read_line() else {
                return Ok(if script.is_empty() { self.status } else { 2 });
            };
            if INTERRUPTED.swap(false, Relaxed) {
                script.clear();
            }
            script += &line;
            match syntax::parse(&script) {
                Ok(command) if !script.ends_with("\\\n") => _ = self.run(&command),
                Ok(_) | Err(Error::Incomplete) => continue,
                Err(Error::Invalid(reason)) if is_interactive => eprintln!("sh: {reason}"),
                Err(Error::Invalid(reason)) => return Err(fault(&reason)),
            }
            script.clear();
        }
    }

    fn set(&mut self, name: &str, value: &str) {
        self.variables.entry(name.to_owned()).or_default().0 = value.to_owned();
    }

    fn goes_on(&self) -> bool {
        !self.is_breaking && !INTERRUPTED.load(Relaxed)
    }

    fn run(&mut self, command: &Command) -> i32 {
        if !self.goes_on() {
            return self.status;
        }
        let outcome = self.evaluate(command).inspect_err(|error| eprintln!("sh: {error}"));
        let is_checked = outcome.is_err()
            || matches!(command, Command::Simple(_) | Command::Pipeline(_) | Command::Subshell(_));
        self.status = outcome.unwrap_or(1);
        if self.status != 0 && self.exits_on_error && is_checked {
            exit(self.status);
        }
        self.set("?", &self.status.to_string());
        self.status
    }

    /// Runs a condition, whose failure is no error.
    fn holds(&mut self, command: &Command) -> bool {
        let exits_on_error = std::mem::take(&mut self.exits_on_error);
        let status = self.run(command);
        self.exits_on_error |= exits_on_error;
        status == 0
    }

    fn evaluate(&mut self, command: &Command) -> Outcome {
        Ok(match command {
            Command::Simple(words) => self.simple(words)?,
            Command::List(commands) => commands.iter().fold(0, |_, command| self.run(command)),
            Command::Pipeline(stages) => self.pipeline(stages)?,
            Command::Chain(pair, wanted) if self.holds(&pair[0]) == *wanted => self.run(&pair[1]),
            Command::Chain(..) => self.status,
            Command::Not(command) => i32::from(self.holds(command)),
            Command::Subshell(command) => {
                wait(self.spawn(command, SIG_DFL, Vec::new(), &mut None)?)
            }
            Command::Background(command) => {
                let input = vec![(File::open("/dev/null")?.into(), 0)];
                let pid = self.spawn(command, SIG_IGN, input, &mut None)?;
                self.set("!", &pid.to_string());
                0
            }
            Command::Redirected(command, redirects) => self.redirected(command, redirects)?,
            Command::If(parts) if self.holds(&parts[0]) => self.run(&parts[1]),
            Command::If(parts) => self.run(&parts[2]),
            Command::While(parts) => self.repeat(&parts[1], &mut |shell| shell.holds(&parts[0])),
            Command::For(name, words, body) => {
                let mut values = self.fields(words)?.into_iter();
                self.repeat(body, &mut |shell| {
                    values.next().map(|value| shell.set(name, &value)).is_some()
                })
            }
        })
    }

    fn repeat(&mut self, body: &Command, again: &mut dyn FnMut(&mut Self) -> bool) -> i32 {
        let mut status = 0;
        self.loops += 1;
        while self.goes_on() && again(self) {
            status = self.run(body);
        }
        self.loops -= 1;
        self.is_breaking = false;
        status
    }

    /// Runs a command in a child with other standard streams. `reader` is the other end of its output.
    fn spawn(
        &mut self,
        command: &Command,
        on_interrupt: usize,
        streams: Vec<(OwnedFd, i32)>,
        reader: &mut Option<io::PipeReader>,
    ) -> Outcome {
        // SAFETY: the shell has a single thread.
        match unsafe { fork() } {
            -1 => Err(io::Error::last_os_error()),
            0 => {
                on_signal(SIGINT, on_interrupt);
                *reader = None;
                streams.into_iter().for_each(|(stream, fd)| replace(fd, stream.as_raw_fd()));
                exit(self.run(command))
            }
            pid => Ok(pid),
        }
    }

    fn pipeline(&mut self, stages: &[Command]) -> Outcome {
        let (mut pids, mut reader) = (Vec::new(), None::<io::PipeReader>);
        for (index, stage) in stages.iter().enumerate() {
            let mut streams =
                Vec::from_iter(reader.take().map(|reader| (OwnedFd::from(reader), 0)));
            if index + 1 < stages.len() {
                let (next, writer) = io::pipe()?;
                reader = Some(next);
                streams.push((writer.into(), 1));
            }
            pids.push(self.spawn(stage, SIG_DFL, streams, &mut reader)?);
        }
        Ok(pids.into_iter().fold(0, |_, pid| wait(pid)))
    }

    fn redirected(&mut self, command: &Command, redirects: &[Redirect]) -> Outcome {
        let mut saved = Vec::new();
        let mut run = || -> Outcome {
            for Redirect { fd, operator, target } in redirects {
                let target = self.text(target)?;
                let new = match *operator {
                    ">&" => standard(parsed(&target)?),
                    ">>" => File::options().append(true).create(true).open(&target),
                    ">" => File::create(&target),
                    _ => File::open(&target),
                };
                saved.push((*fd, standard(*fd)?));
                replace(*fd, named(&target, new)?.as_raw_fd());
            }
            Ok(self.run(command))
        };
        let outcome = run();
        saved.iter().rev().for_each(|(fd, old)| replace(*fd, old.as_raw_fd()));
        outcome
    }

    fn simple(&mut self, words: &[Word]) -> Outcome {
        let (assignments, words) =
            words.split_at(words.iter().take_while(|word| is_assignment(word)).count());
        let (fields, last_status) = (self.fields(words)?, std::mem::take(&mut self.status));
        let mut own = Vec::new();
        for assignment in assignments {
            let text = self.text(assignment)?;
            let (name, value) = text.split_once('=').unwrap_or_default();
            match fields.is_empty() {
                true => self.set(name, value),
                false => own.push((name.to_owned(), value.to_owned())),
            }
        }
        let args: Vec<&str> = fields.iter().map(String::as_str).collect();
        match args.as_slice() {
            [] => return Ok(self.status),
            [":", ..] => {}
            ["exit"] => exit(last_status),
            ["exit", code] => exit(parsed(code)?),
            ["cd"] => std::env::set_current_dir("/")?,
            ["cd", path] => named(path, std::env::set_current_dir(path))?,
            ["set", flag @ ("-e" | "+e")] => self.exits_on_error = *flag == "-e",
            ["break"] => self.is_breaking = self.loops > 0,
            ["wait"] => while waitpid(-1, &mut 0, 0) > 0 {},
            ["help"] => println!("break cd exec exit export read set unset wait\n{NAMES}"),
            ["unset", names @ ..] => {
                self.variables.retain(|name, _| !names.contains(&name.as_str()))
            }
            ["export", pairs @ ..] => pairs.iter().for_each(|pair| self.export(pair)),
            ["read", name] | ["read", "-r", name] => match read_line() {
                Some(line) => self.set(name, line.trim()),
                None => return Ok(1),
            },
            ["exec", name, args @ ..] => {
                exit(not_run(name, self.program(name, args).envs(own).exec()))
            }
            [name, args @ ..] => {
                let status = self.program(name, args).envs(own).status();
                return Ok(status.map_or_else(|error| not_run(name, error), code));
            }
        }
        Ok(0)
    }

    fn export(&mut self, pair: &str) {
        let assignment = pair.split_once('=').inspect(|(name, value)| self.set(name, value));
        self.variables.entry(assignment.map_or(pair, |(name, _)| name).to_owned()).or_default().1 =
            true;
    }

    fn program(&self, name: &str, args: &[&str]) -> std::process::Command {
        let exported = self.variables.iter().filter(|(_, (_, is_exported))| *is_exported);
        let mut program = std::process::Command::new(name);
        program.args(args).env_clear().envs(exported.map(|(name, (value, _))| (name, value)));
        program
    }

    fn expand(&mut self, part: &Part) -> io::Result<String> {
        Ok(match part {
            Part::Text(text) => text.clone(),
            Part::Variable(name, default) => {
                let value = self.variables.get(name).map(|(value, _)| value);
                value.filter(|value| !value.is_empty()).unwrap_or(default).clone()
            }
            Part::Output(command) => {
                let (reader, writer) = io::pipe()?;
                let pid = self.spawn(command, SIG_DFL, vec![(writer.into(), 1)], &mut None)?;
                let text = io::read_to_string(reader)?;
                self.status = wait(pid);
                text.trim_end_matches('\n').to_owned()
            }
        })
    }

    fn text(&mut self, word: &Word) -> io::Result<String> {
        word.iter().map(|(part, _)| self.expand(part)).collect()
    }

    /// Expands words. What is not quoted is split at blanks, and may be a pattern of file names.
    fn fields(&mut self, words: &[Word]) -> io::Result<Vec<String>> {
        let mut all = Vec::new();
        for word in words {
            let (mut fields, mut field, mut is_pattern) = (Vec::new(), None::<String>, false);
            for (part, quoted) in word {
                if *quoted {
                    field.get_or_insert_default();
                }
                for letter in self.expand(part)?.chars() {
                    is_pattern |= letter == '*' && !*quoted;
                    match letter.is_ascii_whitespace() && !*quoted {
                        true => fields.extend(field.take()),
                        false => field.get_or_insert_default().push(letter),
                    }
                }
            }
            for field in fields.into_iter().chain(field) {
                all.extend(if is_pattern { pattern::glob(&field) } else { vec![field] });
            }
        }
        Ok(all)
    }
}

fn is_assignment(word: &Word) -> bool {
    let Some((Part::Text(text), false)) = word.first() else { return false };
    text.starts_with(syntax::is_name_letter) && text.contains('=')
}

/// A copy of a standard stream, without a buffer.
pub fn standard(fd: i32) -> io::Result<File> {
    let copy = match fd {
        0 => io::stdin().as_fd().try_clone_to_owned(),
        1 => io::stdout().as_fd().try_clone_to_owned(),
        2 => io::stderr().as_fd().try_clone_to_owned(),
        _ => Err(fault("bad file descriptor")),
    };
    copy.map(File::from)
}

fn replace(standard: i32, with: i32) {
    // SAFETY: no value owns a standard stream, and it stays open.
    unsafe { dup2(with, standard) };
}

/// Byte by byte: what follows the line is the input of its commands.
fn read_line() -> Option<String> {
    let (mut input, mut line, mut byte) = (standard(0).ok()?, Vec::new(), [0_u8]);
    while byte[0] != b'\n' && input.read_exact(&mut byte).is_ok() {
        line.push(byte[0]);
    }
    (!line.is_empty()).then(|| String::from_utf8_lossy(&line).into_owned())
}

fn wait(pid: i32) -> i32 {
    let mut status = 0;
    waitpid(pid, &mut status, 0);
    code(ExitStatus::from_raw(status))
}

fn code(status: ExitStatus) -> i32 {
    status.code().unwrap_or(128 + status.signal().unwrap_or(0))
}

fn not_run(name: &str, error: io::Error) -> i32 {
    if error.kind() == io::ErrorKind::NotFound {
        eprintln!("sh: {name}: not found (`help` lists the commands)");
        return 127;
    }
    eprintln!("sh: {name}: {error}");
    126
}
