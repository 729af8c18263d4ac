//! The loop of the one server that orders.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::task::BoxFuture;
use client::{EventRecorder, EventType};
use futures::future::join_all;
use instant_acme::Account;
use jiff::Timestamp;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::failure::Failure;
use super::order;
use super::plan::{self, Notice, Plan};
use super::settings::Settings;
use crate::edge::Config;
use crate::edge::build::Builder;
use crate::edge::inputs::Inputs;
use crate::edge::writes::Write;
use crate::https::record::{Record, secret_name};
use crate::https::secrets;

/// Orders at a time. Namespaces take turns.
const CONCURRENT_ORDERS: usize = 4;
const ORDER_TIMEOUT: Duration = Duration::from_secs(240);
/// Precedes each pass, so that a Secret which is applied together with its Ingress is seen with it.
const PASS_PAUSE: Duration = Duration::from_secs(2);
/// Timers do not follow a clock that is set, or a machine that sleeps.
const MAX_SLEEP: Duration = Duration::from_secs(600);
/// Follows a pass in which no record could be written.
const RETRY_PAUSE: Duration = Duration::from_secs(30);
/// Events expire after an hour, so the warnings that still hold are repeated.
const REMINDER_PERIOD: Duration = Duration::from_secs(1800);
/// An outcome is worth keeping through an election of the store, since certificates are rationed.
const SAVE_ATTEMPTS: usize = 10;

struct Issuer {
    client: kube::Client,
    settings: Settings,
    events: EventRecorder,
    /// The messages of the latest plan, with the UIDs of their objects.
    told: HashSet<(Option<String>, String)>,
    reminded: Instant,
}

/// Keeps certificates for the routes that a proxy with `config` serves, until `stop`. `client` may write the Secrets of
/// kube-system.
pub fn run(
    client: kube::Client,
    config: Config,
    settings: Settings,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // The caches end with this call, also after a panic.
        let stop = stop.child_token();
        let _caches = stop.clone().drop_guard();
        let inputs = Inputs::start(&client, &config, &stop);
        let events =
            EventRecorder::start(client.clone(), "coracle-acme", &config.node, stop.clone());
        let mut issuer =
            Issuer { client, settings, events, told: HashSet::new(), reminded: Instant::now() };
        stop.run_until_cancelled(issuer.follow(inputs, Arc::new(config))).await;
    })
}

impl Issuer {
    async fn follow(&mut self, mut inputs: Inputs, config: Arc<Config>) {
        let mut builder = Builder::default();
        loop {
            sleep(PASS_PAUSE).await;
            let objects = inputs.read().await;
            let config = config.clone();
            let settings = self.settings.clone();
            let planning = base::task::spawn_blocking(move || {
                let demands = builder.build(&config, &objects).demands;
                (plan::plan(demands, &objects.secrets, &settings, Timestamp::now()), builder)
            });
            // After a panic the supervisor starts this part again.
            let Ok((Plan { due, obsolete, changed, notices, next }, kept)) = planning.await else {
                return;
            };
            builder = kept;
            self.tell(notices);
            self.delete(obsolete).await;
            self.update(changed).await;
            let longest = if due.is_empty() { MAX_SLEEP } else { RETRY_PAUSE };
            if self.order_some(due).await || inputs.is_behind() {
                continue;
            }
            let pause = next.map_or(MAX_SLEEP, |time| base::time::until(Timestamp::now(), time));
            tokio::select! {
                () = inputs.wake.notified() => {}
                () = sleep(pause.min(longest)) => {}
            }
        }
    }

    fn tell(&mut self, notices: Vec<Notice>) {
        let known = std::mem::take(&mut self.told);
        let reminds = self.reminded.elapsed() > REMINDER_PERIOD;
        if reminds {
            self.reminded = Instant::now();
        }
        for Notice { demand, is_warning, reason, message } in notices {
            let object = &demand.applicant.reference;
            let id = (object.uid.clone(), message.clone());
            let is_due = !known.contains(&id) || reminds && is_warning;
            if self.told.insert(id) && is_due {
                let kind = if is_warning { EventType::Warning } else { EventType::Normal };
                self.events.event_about(object.clone(), kind, reason, message);
            }
        }
    }

    async fn delete(&self, records: Vec<Record>) {
        for record in records {
            if let Err(Some(error)) = Write::delete(&*record.0).send(&self.client).await {
                tracing::warn!(error, "cannot delete the unused Secret of {}", record.host());
            }
        }
    }

    async fn update(&self, records: Vec<Record>) {
        for mut record in records {
            if let Err(failure) = order::save(&self.client, &mut record).await {
                tracing::warn!("the state of {} is not recorded: {failure}", record.host());
            }
        }
    }

    /// Orders the first few. False if none has begun.
    async fn order_some(&self, due: Vec<Record>) -> bool {
        let mut waiting = due.into_iter();
        let mut begun = Vec::new();
        while begun.len() < CONCURRENT_ORDERS
            && let Some(record) = waiting.next()
        {
            begun.extend(self.begin(record).await);
        }
        if begun.is_empty() {
            return false;
        }
        match order::account(&self.client, &self.settings).await {
            Ok(account) => {
                let orders: Vec<_> =
                    begun.into_iter().map(|record| self.order(&account, record)).collect();
                join_all(orders).await;
            }
            // The other hosts would fare alike, so they back off without asking.
            Err(failure) => {
                tracing::warn!("cannot use the ACME account: {failure}");
                for record in waiting {
                    begun.extend(self.begin(record).await);
                }
                for mut record in begun {
                    plan::fail(&mut record, &failure, Timestamp::now());
                    self.finish(record).await;
                }
            }
        }
        true
    }

    async fn begin(&self, mut record: Record) -> Option<Record> {
        plan::begin(&mut record, &self.settings, Timestamp::now());
        if let Err(failure) = order::save(&self.client, &mut record).await {
            tracing::warn!("no certificate is ordered for {}: {failure}", record.host());
            return None;
        }
        Some(record)
    }

    async fn order(&self, account: &Account, mut record: Record) {
        let outcome =
            timeout(ORDER_TIMEOUT, order::certificate(&self.client, account, &mut record)).await;
        match outcome.unwrap_or(Err(Failure::TimedOut)) {
            Ok(pair) => {
                tracing::info!("got a certificate for {}", record.host());
                plan::succeed(&mut record, &pair, &self.settings, Timestamp::now());
            }
            Err(failure) => {
                tracing::warn!("no certificate for {}: {failure}", record.host());
                plan::fail(&mut record, &failure, Timestamp::now());
            }
        }
        self.finish(record).await;
    }

    /// Stores the outcome of an order, unless the Secret has been deleted or got another certificate meanwhile.
    async fn finish(&self, mut record: Record) {
        for _ in 0..SAVE_ATTEMPTS {
            let Err(failure) = order::save(&self.client, &mut record).await else { return };
            tracing::warn!("the order for {} is not recorded: {failure}", record.host());
            sleep(PASS_PAUSE).await;
            let Ok(stored) = secrets::read(&self.client, &secret_name(record.host())).await else {
                continue;
            };
            let stored = stored.map(Arc::new).and_then(Record::from_secret);
            let Some(stored) = stored.filter(|it| it.attempts() > 0) else { return };
            let version = stored.0.metadata.resource_version.clone();
            Arc::make_mut(&mut record.0).metadata.resource_version = version;
        }
    }
}
