//! Simulated clients: each uses one member at a time, and switches after a failure.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use super::network::{Arrival, Executor, Job, SimulatedNetwork};
use super::random::Random;
use crate::history::{Outcome, Recorder, Refusal, Request};
use crate::traffic::{RequestGenerator, perform};

/// State shared by all clients.
#[derive(Clone)]
pub struct ClientContext {
    pub network: SimulatedNetwork,
    pub recorder: Arc<Recorder>,
    /// Names and URLs of the members.
    pub members: Arc<std::sync::Mutex<Vec<(String, String)>>>,
    /// Set when clients must finish.
    pub finishing: Arc<AtomicBool>,
}

impl ClientContext {
    pub fn is_finishing(&self) -> bool {
        self.finishing.load(Ordering::SeqCst)
    }

    /// True if the member has not been removed.
    pub fn has(&self, name: &str) -> bool {
        let members = self.members.lock().expect("no code panics while it holds the members");
        members.iter().any(|(member, _)| member == name)
    }

    /// A random member, running or not.
    pub fn some_member(&self, random: &mut Random) -> (String, String) {
        let members = self.members.lock().expect("no code panics while it holds the members");
        random.pick(&members).expect("a cluster has members").clone()
    }
}

/// Range of the clients' request timeouts.
const SHORTEST_TIMEOUT_MS: u64 = 500;
const LONGEST_TIMEOUT_MS: u64 = 6000;

/// Makes requests until clients must finish.
pub async fn make_requests(
    clients: ClientContext,
    client: u64,
    mut generator: RequestGenerator,
    mut random: Random,
    pause_ms: u64,
) {
    let mut at = clients.some_member(&mut random);
    while !clients.is_finishing() {
        let request = generator.draw();
        let op = clients.recorder.invoke(client, at.0.clone(), request.clone());
        let timeout = Duration::from_millis(random.within(SHORTEST_TIMEOUT_MS..LONGEST_TIMEOUT_MS));
        let outcome = ask(&clients.network, client, &at.1, request.clone(), timeout).await;
        generator.update(&request, &outcome);
        let failed =
            matches!(&outcome, Outcome::Unknown(_) | Outcome::Refused(Refusal::NotServed { .. }));
        clients.recorder.returned(op, outcome);
        if failed || random.happens(0.05) {
            at = clients.some_member(&mut random);
        }
        let pause = if failed { 20 } else { random.within(0..pause_ms + 1) };
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

/// Sends one request to the member at `url`.
pub async fn ask(
    network: &SimulatedNetwork,
    client: u64,
    url: &str,
    request: Request,
    timeout: Duration,
) -> Outcome {
    let (answer, answered) = oneshot::channel::<Outcome>();
    let from = format!("client-{client}");
    let (back, member, caller) = (network.clone(), url.to_owned(), from.clone());
    let slot = Arc::new(std::sync::Mutex::new(Some(answer)));
    let taken = Arc::clone(&slot);
    let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let outcome = perform(&*here.store, request).await;
            back.send(&member, &caller, move |arrival| {
                if arrival == Arrival::There {
                    give(&taken, outcome);
                }
            });
        })
    });
    let (there, to) = (network.clone(), url.to_owned());
    network.send(&from, url, move |arrival| {
        if arrival == Arrival::There && there.run_at(&to, job).is_err() {
            let reason = "connection refused".to_owned();
            give(&slot, Outcome::Refused(Refusal::NotServed { reason }));
        }
    });
    match tokio::time::timeout(timeout, answered).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Outcome::Unknown("the connection was lost".into()),
        Err(_) => Outcome::Unknown("no answer in time".into()),
    }
}

fn give(slot: &std::sync::Mutex<Option<oneshot::Sender<Outcome>>>, outcome: Outcome) {
    let answer = slot.lock().expect("no code panics while it holds the answer").take();
    if let Some(answer) = answer {
        // The client may have given up.
        let _ = answer.send(outcome);
    }
}
