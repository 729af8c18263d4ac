//! Handling of SIGINT, SIGTERM and SIGHUP.

use std::fmt;

use anyhow::Context;
use futures::future::OptionFuture;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The end of a cluster that did not wait for its parts.
#[derive(Debug, thiserror::Error)]
#[error("stopped at once by a second {0}")]
pub struct StoppedAtOnce(pub StopSignal);

pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// Until the first stop signal: a closed terminal sends several.
    hangup: Option<Signal>,
    skips_next: bool,
}

/// The received signal.
#[derive(Clone, Copy, Debug)]
pub enum StopSignal {
    Interrupt,
    Terminate,
    Hangup,
}

impl StopSignal {
    /// Ends this process by the signal's default action, so that its parent sees the signal as the cause.
    pub fn terminate(self) {
        let signal = match self {
            StopSignal::Interrupt => nix::sys::signal::Signal::SIGINT,
            StopSignal::Terminate => nix::sys::signal::Signal::SIGTERM,
            StopSignal::Hangup => nix::sys::signal::Signal::SIGHUP,
        };
        // SAFETY: the default action runs no code of this process.
        let reset =
            unsafe { nix::sys::signal::signal(signal, nix::sys::signal::SigHandler::SigDfl) };
        // If the handler cannot be reset, the process exits normally.
        if reset.is_ok() {
            let _ = nix::sys::signal::raise(signal);
        }
    }
}

impl fmt::Display for StopSignal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            StopSignal::Interrupt => "SIGINT",
            StopSignal::Terminate => "SIGTERM",
            StopSignal::Hangup => "SIGHUP",
        })
    }
}

impl Signals {
    /// Runs a step of the start that may wait for other hosts, unless a signal comes first.
    pub async fn or_stop<T>(
        &mut self,
        step: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        tokio::select! {
            biased;
            outcome = step => outcome,
            signal = self.next() => anyhow::bail!("stopped by {signal} before it was ready"),
        }
    }

    pub fn install() -> anyhow::Result<Self> {
        let install = |kind| signal(kind).context("cannot handle signals");
        Ok(Self {
            interrupt: install(SignalKind::interrupt())?,
            terminate: install(SignalKind::terminate())?,
            hangup: None,
            skips_next: false,
        })
    }

    /// Also stops in order when the terminal is closed, which would leave the pods running. Under `nohup` the
    /// signal stays ignored.
    pub fn with_hangup(self) -> anyhow::Result<Self> {
        use nix::sys::signal::{self, SigHandler};

        // SAFETY: neither action runs code of this process, and no handler was installed before.
        let former = unsafe { signal::signal(signal::Signal::SIGHUP, SigHandler::SigIgn) }?;
        let install = || signal(SignalKind::hangup()).context("cannot handle signals");
        let hangup = (!matches!(former, SigHandler::SigIgn)).then(install).transpose()?;
        Ok(Self { hangup, ..self })
    }

    /// For a stop that no signal has begun: the first one then only asks for what is under way.
    pub fn skip_next(&mut self) {
        self.skips_next = true;
    }

    /// Cancel safe.
    pub async fn next(&mut self) -> StopSignal {
        if self.skips_next {
            self.receive().await;
            self.skips_next = false;
        }
        self.receive().await
    }

    async fn receive(&mut self) -> StopSignal {
        let hangup = OptionFuture::from(self.hangup.as_mut().map(Signal::recv));
        let received = tokio::select! {
            _ = self.interrupt.recv() => StopSignal::Interrupt,
            _ = self.terminate.recv() => StopSignal::Terminate,
            Some(_) = hangup => StopSignal::Hangup,
        };
        self.hangup = None;
        received
    }
}

/// True if a command such as `up -d` has detached this process, or if its output goes to systemd's journal.
///
/// A missing terminal is no such sign: a script's `coracle up >log &` may wait for any line of the usual output.
pub fn is_in_background() -> bool {
    std::env::var_os(local::process::DETACHED_VARIABLE).is_some() || writes_to_journal()
}

/// Compares the stream itself, because the children of a service, such as CI jobs, inherit the variable.
fn writes_to_journal() -> bool {
    use std::os::fd::AsFd;
    use std::os::unix::fs::MetadataExt;

    let Ok(journal) = std::env::var("JOURNAL_STREAM") else {
        return false;
    };
    let output = std::io::stdout().as_fd().try_clone_to_owned().map(std::fs::File::from);
    let metadata = output.and_then(|file| file.metadata());
    metadata.is_ok_and(|metadata| journal == format!("{}:{}", metadata.dev(), metadata.ino()))
}
