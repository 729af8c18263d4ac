//! The post hooks that are due. They run after a failure and at a signal too: a database may be frozen.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use local::output;
use run_process::host::signals::Signals;

use super::Streams;
use super::hook::{Hook, Hooks};

/// Static, as the handlers of signals are. It is locked while a hook is awaited, so a signal lets no post hook overtake.
static DUE: Mutex<Due> = Mutex::new(Due { hooks: Vec::new(), has_handler: false });

struct Due {
    hooks: Vec<(Hook, Arc<Streams>)>,
    has_handler: bool,
}

impl Due {
    fn lock() -> MutexGuard<'static, Self> {
        DUE.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs all, the last first, and returns `outcome` or else the first failure.
    fn run<T>(&mut self, mut outcome: anyhow::Result<T>) -> anyhow::Result<T> {
        while let Some((hook, streams)) = self.hooks.pop() {
            match hook.run(&streams) {
                Err(error) if outcome.is_err() => warn(&error),
                Err(error) => outcome = Err(error),
                Ok(()) => {}
            }
        }
        outcome
    }
}

/// A closed standard error must not end the process while post hooks are due.
pub(super) fn warn(error: &anyhow::Error) {
    output::tell(&format!("warning: {}", output::error_text(error)));
}

/// Runs `read` between the hooks, and fails if one of them does. A pod whose pre hook has failed gets its post hook too.
pub fn between<T>(
    pods: &[&Hooks],
    streams: &Arc<Streams>,
    read: impl FnOnce() -> T,
) -> anyhow::Result<T> {
    let outcome = pods.iter().try_for_each(|Hooks { pre, post }| {
        let mut due = Due::lock();
        if !due.has_handler {
            handle_signals()?;
            due.has_handler = true;
        }
        due.hooks.extend(post.clone().map(|hook| (hook, streams.clone())));
        pre.iter().try_for_each(|hook| hook.run(streams))
    });
    let outcome = outcome.map(|()| read());
    Due::lock().run(outcome)
}

/// The thread lasts as long as the process, since a handler cannot be taken back.
fn handle_signals() -> anyhow::Result<()> {
    let runtime = local::wait::runtime()?;
    let mut signals = runtime.block_on(async { Signals::install()?.with_hangup() })?;
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let signal = runtime.block_on(signals.next());
        if DUE.try_lock().is_err() {
            output::tell("waiting for the hook that runs, and then for the post hooks");
        }
        // Held to the end, so that no backup is finished with what it has read after its post hooks.
        let mut due = Due::lock();
        if let Err(error) = due.run(Ok(())) {
            warn(&error);
        }
        signal.terminate();
    })?;
    Ok(())
}
