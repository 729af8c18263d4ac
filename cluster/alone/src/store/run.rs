//! Reads the settings, runs the member, and returns the exit code.

use std::ffi::OsString;
use std::process::ExitCode;

use local::exit;
use local::output::error_text;
use store_flags::config_file::FileError;
use store_flags::settings::{ProgramName, Settings};
use store_flags::sources::{self, Invocation, Raw, SourceError};
use store_flags::{flags, help};

use super::member;

/// Runs a member with `arguments` (without the program's name) and the environment.
pub fn run(program: ProgramName, arguments: Vec<OsString>) -> ExitCode {
    let raw = match parse(arguments) {
        Ok(Invocation::Run(raw)) => raw,
        Ok(Invocation::Help) => {
            help::print(program);
            return ExitCode::SUCCESS;
        }
        Ok(Invocation::Version) => {
            print_version(program);
            return ExitCode::SUCCESS;
        }
        Err(error) => {
            eprintln!("error: {}\n{}", error_text(&error), help::usage_hint(program));
            return exit::usage();
        }
    };
    let settings = match load_sources(raw)
        .map_err(anyhow::Error::from)
        .and_then(|raw| Settings::from(&raw, program).map_err(anyhow::Error::from))
    {
        Ok(settings) => settings,
        Err(error) => {
            eprintln!("error: {}", error_text(&error));
            return invalid_settings(program);
        }
    };
    if let Err(error) = settings.log.start() {
        eprintln!("error: {}", error_text(&error));
        return ExitCode::FAILURE;
    }
    for note in &settings.notes {
        tracing::warn!("{note}");
    }
    match member::run(&settings, program) {
        Ok(signal) => ended(program, signal),
        Err(error) => {
            // Logged rather than printed, so that log collectors get it.
            tracing::error!("{error:#}");
            if error.is::<store_flags::reader::SettingsError>() {
                return invalid_settings(program);
            }
            ExitCode::FAILURE
        }
    }
}

fn parse(arguments: Vec<OsString>) -> Result<Invocation, SourceError> {
    let arguments = arguments
        .into_iter()
        .map(|argument| {
            let lossy = |argument: OsString| argument.to_string_lossy().into_owned();
            argument.into_string().map_err(|argument| SourceError::NotText(lossy(argument)))
        })
        .collect::<Result<Vec<_>, _>>()?;
    sources::arguments(&arguments)
}

/// Adds the environment; a configuration file replaces all other sources.
fn load_sources(raw: Raw) -> Result<Raw, SourceError> {
    let environment: Vec<(String, String)> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let Some(path) = raw.config_file(&environment) else {
        return Ok(raw.with_environment(&environment));
    };
    let text = base::textfile::read(path.as_ref())
        .map_err(|error| FileError::Unreadable(format!("{:#}", anyhow::Error::from(error))))?;
    raw.replaced_by_file(&path, &text, &environment)
}

/// Exit code for invalid settings: wrong usage (2); 1 as `etcd`.
fn invalid_settings(program: ProgramName) -> ExitCode {
    match program {
        ProgramName::Coracle => exit::usage(),
        ProgramName::Etcd => ExitCode::FAILURE,
    }
}

/// As `etcd` the process ends by the signal that stopped it, unless it is a container's init process.
fn ended(program: ProgramName, signal: member::Ended) -> ExitCode {
    if program == ProgramName::Etcd && std::process::id() != 1 {
        signal.terminate();
    }
    ExitCode::SUCCESS
}

fn print_version(program: ProgramName) {
    let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
    let arch = match arch {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    match program {
        ProgramName::Coracle => println!("coracle {}", env!("CARGO_PKG_VERSION")),
        ProgramName::Etcd => {}
    }
    // The lines of `etcd --version`, which scripts parse.
    println!("etcd Version: {}", store::ETCD_VERSION);
    println!("Git SHA: coracle-{}", env!("CARGO_PKG_VERSION"));
    println!("Go Version: none");
    println!("Go OS/Arch: {os}/{arch}");
    debug_assert!(flags::find("version").is_some());
}
