//! Tools for files and lines.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::pattern;
use crate::shell::standard;
use crate::tools::{Options, Outcome, fault, named, parsed};

const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);

pub fn open(path: &str) -> io::Result<File> {
    if path == "-" { standard(0) } else { named(path, File::open(path)) }
}

pub fn create(path: &str) -> io::Result<File> {
    if path == "-" { standard(1) } else { named(path, File::create(path)) }
}

/// The files, or standard input if there are none.
fn inputs(paths: &[&str]) -> io::Result<Vec<BufReader<File>>> {
    let paths = if paths.is_empty() { &["-"][..] } else { paths };
    paths.iter().map(|path| open(path).map(BufReader::new)).collect()
}

fn print_line(mut line: Vec<u8>) -> io::Result<()> {
    line.push(b'\n');
    io::stdout().write_all(&line)
}

pub fn names_in(directory: &str) -> io::Result<Vec<String>> {
    let entries = named(directory, fs::read_dir(directory))?.flatten();
    let mut names: Vec<String> =
        entries.map(|entry| entry.file_name().display().to_string()).collect();
    names.sort_unstable();
    Ok(names)
}

pub fn cat(paths: &[&str]) -> Outcome {
    for mut input in inputs(paths)? {
        io::copy(&mut input, &mut standard(1)?)?;
    }
    Ok(0)
}

pub fn grep(args: &[&str]) -> Outcome {
    let options = Options::parse(args, "ciqv", "")?;
    let (wanted, paths) =
        options.operands.split_first().ok_or_else(|| fault("a pattern is needed"))?;
    let fold =
        |text: &[u8]| if options.has('i') { text.to_ascii_lowercase() } else { text.to_vec() };
    let patterns: Vec<Vec<u8>> = wanted.split("\\|").map(|one| fold(one.as_bytes())).collect();
    let mut count = 0_u64;
    for line in inputs(paths)?.into_iter().flat_map(|input| input.split(b'\n')) {
        let line = line?;
        if patterns.iter().any(|one| pattern::is_found(one, &fold(&line))) == options.has('v') {
            continue;
        }
        count += 1;
        if options.has('q') {
            return Ok(0);
        } else if !options.has('c') {
            print_line(line)?;
        }
    }
    if options.has('c') {
        println!("{count}");
    }
    Ok(i32::from(count == 0))
}

/// `head` and `tail`.
pub fn excerpt(tool: &str, args: &[&str]) -> Outcome {
    let options = Options::parse(args, if tool == "tail" { "f" } else { "" }, "n")?;
    let count: usize = parsed(options.value('n').unwrap_or("10"))?;
    let mut inputs = inputs(&options.operands)?;
    for input in &mut inputs {
        let mut kept = VecDeque::new();
        for line in input.split(b'\n').take(if tool == "head" { count } else { usize::MAX }) {
            kept.push_back(line?);
            if kept.len() > count {
                kept.pop_front();
            }
        }
        kept.into_iter().try_for_each(print_line)?;
    }
    while options.has('f') {
        std::thread::sleep(FOLLOW_INTERVAL);
        for input in &mut inputs {
            io::copy(input, &mut standard(1)?)?;
        }
    }
    Ok(0)
}

pub fn wc(args: &[&str]) -> Outcome {
    let options = Options::parse(args, "cl", "")?;
    let (mut lines, mut bytes) = (0, 0);
    for mut input in inputs(&options.operands)? {
        while let length @ 1.. = input.fill_buf()?.len() {
            lines += input.buffer().iter().filter(|byte| **byte == b'\n').count();
            bytes += length;
            input.consume(length);
        }
    }
    match (options.has('l'), options.has('c')) {
        (true, false) => println!("{lines}"),
        (false, true) => println!("{bytes}"),
        _ => println!("{lines} {bytes}"),
    }
    Ok(0)
}

pub fn ls(args: &[&str]) -> Outcome {
    let options = Options::parse(args, "1al", "")?;
    let paths = if options.operands.is_empty() { vec!["."] } else { options.operands.clone() };
    for path in paths {
        if !Path::new(path).is_dir() {
            show(path, path, &options)?;
            continue;
        }
        if options.operands.len() > 1 {
            println!("{path}:");
        }
        for name in names_in(path)?.iter().filter(|name| options.has('a') || !name.starts_with('.'))
        {
            show(&format!("{path}/{name}"), name, &options)?;
        }
    }
    Ok(0)
}

fn show(path: &str, name: &str, options: &Options<'_>) -> io::Result<()> {
    let file = named(path, fs::symlink_metadata(path))?;
    if !options.has('l') {
        return print_line(name.into());
    }
    let kind = char::from(b"?pc?d?b?-?l?s???"[(file.mode() >> 12 & 15) as usize]);
    let bits = "rwxrwxrwx"
        .char_indices()
        .map(|(at, bit)| if file.mode() & (0o400_u32 >> at) == 0 { '-' } else { bit });
    let target = fs::read_link(path).map(|to| format!(" -> {}", to.display())).unwrap_or_default();
    println!(
        "{kind}{} {:5} {:5} {:9} {name}{target}",
        String::from_iter(bits),
        file.uid(),
        file.gid(),
        file.len()
    );
    Ok(())
}

/// `mkdir`, `rm` and `touch`.
pub fn change(tool: &str, args: &[&str]) -> Outcome {
    let flags = match tool {
        "mkdir" => "p",
        "rm" => "fr",
        _ => "",
    };
    let options = Options::parse(args, flags, "")?;
    for path in &options.operands {
        let changed = match tool {
            "mkdir" => fs::DirBuilder::new().recursive(options.has('p')).create(path),
            "rm" if options.has('f') && fs::symlink_metadata(path).is_err() => Ok(()),
            "rm" if options.has('r') && Path::new(path).is_dir() => fs::remove_dir_all(path),
            "rm" => fs::remove_file(path),
            _ => File::options()
                .append(true)
                .create(true)
                .open(path)
                .and_then(|file| file.set_modified(SystemTime::now())),
        };
        named(path, changed)?;
    }
    Ok(0)
}
