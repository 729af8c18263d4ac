//! The tools in `/bin`, which are links to this program. Each has its most common options, and refuses
//! the others.

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

use crate::{dns, files, http, shell, tar};

pub const NAMES: &str = include_str!("tools.txt").trim_ascii();

/// An exit code.
pub type Outcome = io::Result<i32>;

unsafe extern "C" {
    safe fn getuid() -> u32;
    safe fn getgid() -> u32;
    fn ioctl(fd: i32, request: usize, ...) -> i32;
}

pub fn run(name: &str, args: &[&str]) -> Outcome {
    match (name, args) {
        ("sh", _) => shell::sh(args),
        ("cat", _) => files::cat(args),
        ("grep", _) => files::grep(args),
        ("head" | "tail", _) => files::excerpt(name, args),
        ("ls", _) => files::ls(args),
        ("wc", _) => files::wc(args),
        ("mkdir" | "rm" | "touch", _) => files::change(name, args),
        ("mv", [from, to]) => named(from, fs::rename(from, to)).map(|()| 0),
        ("tar", _) => tar::tar(args),
        ("curl", _) => http::curl(args),
        ("wget", _) => http::wget(args),
        ("nslookup", [name, servers @ ..]) => dns::nslookup(name, servers),
        ("test", args) | ("[", [args @ .., "]"]) => test(args).map(|holds| i32::from(!holds)),
        ("true" | "false", _) => Ok(i32::from(name == "false")),
        ("printenv", [name]) => {
            Ok(i32::from(std::env::var(name).map(|value| println!("{value}")).is_err()))
        }
        _ => run_plain(name, args).map(|()| 0),
    }
}

/// Tools without exit codes of their own.
fn run_plain(name: &str, args: &[&str]) -> io::Result<()> {
    match (name, args) {
        ("echo", ["-n", words @ ..]) => print!("{}", words.join(" ")),
        ("echo", words) => println!("{}", words.join(" ")),
        ("env" | "printenv", []) => std::env::vars_os()
            .for_each(|(name, value)| println!("{}={}", name.display(), value.display())),
        ("hostname", []) => println!("{}", crate::pod_name()),
        ("id", []) => println!("uid={} gid={}", getuid(), getgid()),
        ("pwd", []) => println!("{}", std::env::current_dir()?.display()),
        ("date", []) => println!("{}", date(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs())),
        ("ps", [] | ["aux" | "ax" | "-e" | "-ef"]) => ps()?,
        ("seq", [last]) => run_plain(name, &["1", *last])?,
        ("seq", [first, last]) => {
            (parsed::<i64>(first)?..=parsed(last)?).for_each(|number| println!("{number}"))
        }
        ("sleep", ["infinity"]) => std::thread::sleep(Duration::MAX),
        ("sleep", [seconds]) => std::thread::sleep(duration(seconds)?),
        ("stty", ["size"]) => terminal_size()?,
        _ => return Err(fault("these arguments are not supported")),
    }
    Ok(())
}

fn test(args: &[&str]) -> io::Result<bool> {
    Ok(match *args {
        [] => false,
        [text] | ["-n", text] => !text.is_empty(),
        ["-z", text] => text.is_empty(),
        ["-e", path] => Path::new(path).exists(),
        ["-d", path] => Path::new(path).is_dir(),
        ["-f", path] => Path::new(path).is_file(),
        [a, "=", b] => a == b,
        [a, "!=", b] => a != b,
        [a, "-eq", b] => parsed::<i64>(a)? == parsed::<i64>(b)?,
        [a, "-ne", b] => !test(&[a, "-eq", b])?,
        [a, "-lt", b] | [b, "-gt", a] => parsed::<i64>(a)? < parsed::<i64>(b)?,
        [a, "-ge", b] | [b, "-le", a] => !test(&[a, "-lt", b])?,
        ["!", ..] => !test(&args[1..])?,
        _ => return Err(fault("this expression is not supported")),
    })
}

fn ps() -> io::Result<()> {
    println!("  PID COMMAND");
    let mut pids: Vec<u32> =
        files::names_in("/proc")?.iter().filter_map(|name| name.parse().ok()).collect();
    pids.sort_unstable();
    for pid in pids {
        let command = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        println!("{pid:5} {}", command.replace('\0', " ").trim_end());
    }
    Ok(())
}

fn date(seconds: u64) -> String {
    let (mut year, mut month, mut day) = (1970, 1, seconds / 86_400);
    loop {
        let length = match month {
            2 => 28 + u64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        let Some(rest) = day.checked_sub(length) else { break };
        (year, month, day) = (year + month / 12, month % 12 + 1, rest);
    }
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year}-{month:02}-{:02}T{hour:02}:{minute:02}:{second:02}Z", day + 1)
}

fn terminal_size() -> io::Result<()> {
    const TIOCGWINSZ: usize = 0x5413;
    let mut size = [0_u16; 4];
    // SAFETY: the call writes four such numbers.
    if unsafe { ioctl(0, TIOCGWINSZ, size.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    println!("{} {}", size[0], size[1]);
    Ok(())
}

/// A command line, split as by `getopt`.
pub struct Options<'a> {
    given: Vec<(char, &'a str)>,
    pub operands: Vec<&'a str>,
}

impl<'a> Options<'a> {
    /// `flags` stand alone; each of `valued` takes a value.
    pub fn parse(args: &[&'a str], flags: &str, valued: &str) -> io::Result<Self> {
        let mut options = Self { given: Vec::new(), operands: Vec::new() };
        let mut args = args.iter().copied();
        while let Some(arg) = args.next() {
            if arg == "-" || !arg.starts_with('-') {
                options.operands.push(arg);
                continue;
            }
            for (at, letter) in arg.char_indices().skip(1) {
                if valued.contains(letter) {
                    let value = Some(&arg[at + 1..])
                        .filter(|value| !value.is_empty())
                        .or_else(|| args.next());
                    options.given.push((
                        letter,
                        value.ok_or_else(|| fault(&format!("-{letter} needs a value")))?,
                    ));
                    break;
                }
                if !flags.contains(letter) {
                    return Err(fault(&format!(
                        "{arg} is not supported; options are [{flags}{valued}]"
                    )));
                }
                options.given.push((letter, ""));
            }
        }
        Ok(options)
    }

    pub fn value(&self, letter: char) -> Option<&'a str> {
        self.given.iter().rfind(|(given, _)| *given == letter).map(|(_, value)| *value)
    }

    pub fn has(&self, letter: char) -> bool {
        self.value(letter).is_some()
    }
}

pub fn fault(reason: &str) -> io::Error {
    io::Error::other(reason.to_owned())
}

pub fn named<T>(name: &str, result: io::Result<T>) -> io::Result<T> {
    result.map_err(|error| fault(&format!("{name}: {error}")))
}

pub fn parsed<N: std::str::FromStr>(text: &str) -> io::Result<N> {
    text.parse().map_err(|_| fault(&format!("{text:?} is not valid here")))
}

pub fn duration(seconds: &str) -> io::Result<Duration> {
    Duration::try_from_secs_f64(parsed(seconds)?).map_err(io::Error::other)
}
