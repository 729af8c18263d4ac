//! The fault rules in force, and the record of the faults that fired.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::SystemTime;

use apiserver::intercept::{Before, BeforeEvent, Injector, Request, WatchEnd};
use async_trait::async_trait;
use findings::{Findings, Refusals};
use resources::Status;
use resources::resource::Resource;
use resources::status::Reason;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

use super::polls::Polls;
use super::rule::{Fault, FaultRule, Occasion, is_well_formed, resource_of};
use super::{rival, served};
use crate::report::Recorder;
use crate::rules::RuleBook;

/// Rules that are remembered as fired; a suite can set new ones without end.
const MAX_FIRED: usize = 4096;
/// Sites that are counted; a client can make up resources.
const MAX_SITES: usize = 4096;
/// Seconds, as upstream's limit of requests in flight asks for.
const RETRY_AFTER: u32 = 1;

/// A request to kill the controller, which is answered once it is dead.
pub type Crash = oneshot::Sender<()>;

/// A fault that has hit a request or a watch event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fired {
    /// By the real clock.
    pub at: SystemTime,
    pub rule: Arc<FaultRule>,
    /// For an event, the watch with the namespace and the name of the changed object.
    pub request: Request,
}

/// A place at which a fault can hit the controller.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Site {
    pub occasion: Occasion,
    pub verb: String,
    /// As a rule names it.
    pub resource: String,
    /// True if the user is not the controller's own, and so may be the test too.
    pub is_shared: bool,
}

/// The running cluster, as far as faults need it.
pub struct Surroundings {
    pub recorder: Recorder,
    pub admin: kube::Client,
    pub resources: Box<dyn Fn() -> Vec<Arc<Resource>> + Send + Sync>,
}

/// A rule in force, with the number of occasions that it has selected.
struct Tally {
    rule: Arc<FaultRule>,
    selected: u64,
    has_fired: bool,
}

/// The faults of one cluster.
pub struct Faults {
    /// The user of rules that name none.
    controller: String,
    crashes: Option<mpsc::Sender<Crash>>,
    state: Mutex<State>,
    surroundings: OnceLock<Surroundings>,
    is_checked_later: AtomicBool,
    pub polls: Polls,
}

#[derive(Default)]
struct State {
    rules: Vec<Tally>,
    fired: Vec<FaultRule>,
    sites: BTreeMap<Site, u64>,
}

impl Faults {
    /// Without `crashes`, rules for a crash are refused.
    pub fn new(controller: String, crashes: Option<mpsc::Sender<Crash>>) -> Arc<Self> {
        let (state, surroundings, is_checked_later, polls) = Default::default();
        Arc::new(Self { controller, crashes, state, surroundings, is_checked_later, polls })
    }

    /// The first call counts.
    pub fn attach(&self, surroundings: Surroundings) {
        self.surroundings.get_or_init(|| surroundings);
    }

    /// Adds the list `faults`.
    pub fn add_to(self: &Arc<Self>, book: &mut RuleBook) {
        let (checker, faults) = (self.clone(), self.clone());
        book.add_checked(
            "faults",
            move |rule, findings| checker.check(rule, findings),
            move |rules| faults.set(rules),
        );
    }

    /// Leaves the resources of the first rules to [`Self::check_all`], since the manifests may define them.
    pub fn check_later(&self) {
        self.is_checked_later.store(true, Ordering::Relaxed);
    }

    /// Checks the rules in force again, for definitions that have come since.
    pub fn check_all(&self) -> Result<(), Refusals> {
        let mut findings = Findings::default();
        for (index, tally) in self.state().rules.iter().enumerate() {
            let mut own = Findings::default();
            self.check(&tally.rule, &mut own);
            findings.include(&format!("faults[{index}]"), own);
        }
        findings.finish().map(drop)
    }

    fn check(&self, rule: &FaultRule, findings: &mut Findings) {
        if rule.fault == Fault::Crash && self.crashes.is_none() {
            findings.refuse(
                "fault",
                "a crash needs a controller that `coracle run --controller CMD` has started",
            );
        }
        match self.surroundings.get() {
            Some(around) => served::check(rule, &(around.resources)(), findings),
            None if self.is_checked_later.load(Ordering::Relaxed) => {}
            None => served::check(rule, &resources::resource::builtin(), findings),
        }
    }

    /// Replaces all rules. They count from now on, also on the watches that are open.
    pub fn set(&self, rules: Vec<FaultRule>) {
        let tally = |rule| Tally { rule: Arc::new(rule), selected: 0, has_fired: false };
        self.state().rules = rules.into_iter().map(tally).collect();
    }

    /// The rules that have fired, also those that are no longer in force.
    pub fn fired(&self) -> Vec<FaultRule> {
        self.state().fired.clone()
    }

    /// A warning for each rule in force that has not fired.
    pub fn idle(&self) -> Vec<String> {
        let warning = |Tally { rule, selected, .. }: &Tally| {
            let own = if rule.is_shared() { "the suite" } else { &self.controller };
            let (user, occasions) =
                (rule.user.as_deref().unwrap_or(own), rule.fault.occasion().plural());
            format!("the rule {rule} never fired; it selected {selected} {occasions} of {user}")
        };
        self.state().rules.iter().filter(|tally| !tally.has_fired).map(warning).collect()
    }

    /// The number of occasions at each site, whether or not a rule selected them. A client may probe a resource that
    /// no rule can name.
    pub fn sites(&self) -> Vec<(Site, u64)> {
        let builtin = resources::resource::builtin();
        let can_be_named = |site: &Site| {
            let rule =
                FaultRule { resource: Some(site.resource.clone()), ..FaultRule::new(Fault::Error) };
            let mut findings = Findings::default();
            served::check(&rule, &builtin, &mut findings);
            findings.finish().is_ok()
        };
        self.state().sites.clone().into_iter().filter(|(site, _)| can_be_named(site)).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts the occasions, and returns the rules that hit one.
    fn meet(&self, occasions: &[Occasion], request: &Request) -> Vec<Arc<FaultRule>> {
        let mut state = self.state();
        let State { rules, sites, .. } = &mut *state;
        let (resource, is_shared) = (resource_of(request), request.user != self.controller);
        if is_well_formed(&resource) && !(is_shared && is_tests_read(request)) {
            for &occasion in occasions {
                let site = Site {
                    occasion,
                    verb: request.verb.clone(),
                    resource: resource.clone(),
                    is_shared,
                };
                if sites.len() < MAX_SITES || sites.contains_key(&site) {
                    *sites.entry(site).or_default() += 1;
                }
            }
        }
        let selecting = rules.iter_mut().filter(|Tally { rule, .. }| {
            occasions.contains(&rule.fault.occasion())
                && rule.selects(request, &self.controller)
                && !(rule.is_shared() && is_tests_read(request))
        });
        let hits = selecting.filter_map(|tally| {
            tally.selected += 1;
            tally.rule.hits(tally.selected).then(|| tally.rule.clone())
        });
        hits.collect()
    }

    /// As [`Self::meet`], without the shared rules if the request may be a write of the test itself.
    async fn meet_sparing(&self, occasions: &[Occasion], request: &Request) -> Vec<Arc<FaultRule>> {
        let mut hits = self.meet(occasions, request);
        let is_write = !matches!(request.verb.as_str(), "get" | "list" | "watch");
        if is_write
            && hits.iter().any(|rule| rule.is_shared())
            && !self.polls.is_test_waiting().await
        {
            hits.retain(|rule| !rule.is_shared());
        }
        hits
    }

    fn fire(&self, rule: Arc<FaultRule>, request: &Request) {
        let mut state = self.state();
        let State { rules, fired, .. } = &mut *state;
        let tally = rules.iter_mut().find(|tally| Arc::ptr_eq(&tally.rule, &rule));
        if tally.is_none_or(|tally| !std::mem::replace(&mut tally.has_fired, true))
            && fired.len() < MAX_FIRED
        {
            fired.push(FaultRule::clone(&rule));
        }
        drop(state);
        let has_failed = matches!(
            rule.fault,
            Fault::Conflict | Fault::Throttle | Fault::Error | Fault::LostAnswer
        );
        self.polls.note_fault(request, has_failed);
        if let Some(around) = self.surroundings.get() {
            around.recorder.fault(&Fired { at: SystemTime::now(), rule, request: request.clone() });
        }
    }

    async fn change_meanwhile(&self, request: &Request) -> bool {
        let Some(around) = self.surroundings.get() else { return false };
        let (admin, request) = (around.admin.clone(), request.clone());
        // A task of its own ends the change even if the client leaves.
        base::task::spawn_for_result(async move { rival::change(&admin, &request).await })
            .await
            .unwrap_or(false)
    }

    async fn crash(&self) {
        let Some(crashes) = &self.crashes else { return };
        let (crash, dead) = oneshot::channel();
        if crashes.send(crash).await.is_err() || dead.await.is_err() {
            tracing::debug!("the controller had ended before its crash");
        }
    }
}

/// True for the reads that no informer makes.
fn is_tests_read(request: &Request) -> bool {
    matches!(request.verb.as_str(), "get" | "list") && !request.may_be_stale
}

#[async_trait]
impl Injector for Faults {
    async fn admit(&self, request: &Request) {
        self.polls.admit(request, request.user != self.controller).await;
    }

    async fn before(&self, request: &Request) -> Before {
        let mut occasions = vec![Occasion::Request];
        occasions.extend(request.has_precondition.then_some(Occasion::Precondition));
        occasions.extend(request.may_be_stale.then_some(Occasion::AnyVersion));
        let (mut before, mut is_decided) = (Before::default(), false);
        for rule in self.meet_sparing(&occasions, request).await {
            let delay = rule.duration();
            match rule.fault {
                Fault::Delay => {}
                _ if is_decided => continue,
                Fault::StaleList => before.behind = before.behind.max(rule.behind.unwrap_or(1)),
                // The server then refuses the write by itself.
                Fault::Conflict if self.change_meanwhile(request).await => is_decided = true,
                Fault::Conflict => continue,
                _ => (before.refusal, is_decided) = (Some(refusal(&rule)), true),
            }
            self.fire(rule, request);
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        before
    }

    async fn stored(&self, request: &Request) -> Option<Status> {
        self.polls.note_written(request);
        let hits = self.meet_sparing(&[Occasion::Stored], request).await;
        hits.iter().for_each(|rule| self.fire(rule.clone(), request));
        let has = |fault| hits.iter().any(|rule| rule.fault == fault);
        if has(Fault::Crash) {
            self.crash().await;
        }
        has(Fault::LostAnswer).then(|| {
            self.polls.note_stored(request);
            Status::request_timeout()
        })
    }

    fn event(&self, watch: &Request) -> BeforeEvent {
        let mut before = BeforeEvent::default();
        for rule in self.meet(&[Occasion::Event], watch) {
            match rule.fault {
                Fault::Lag => before.lag = before.lag.max(rule.duration()),
                _ if before.end.is_some() => continue,
                Fault::Cut => before.end = Some(WatchEnd::Cut),
                _ => before.end = Some(WatchEnd::Expired),
            }
            self.fire(rule, watch);
        }
        before
    }
}

/// The answer of a throttle or an error, in upstream's words. With `Retry-After` client-go tries again by itself.
fn refusal(rule: &FaultRule) -> Status {
    let status = match (rule.fault, rule.code) {
        (Fault::Throttle, _) => {
            Status::new(429, Reason::TooManyRequests, "Too many requests, please try again later.")
        }
        (_, Some(503)) => {
            Status::unavailable("the server is currently unable to handle the request")
        }
        (_, Some(504)) => Status::request_timeout(),
        // Upstream passes etcd's errors on without a reason.
        _ => Status::new(500, Reason::Unknown, "etcdserver: leader changed"),
    };
    match rule.retry_after.or((rule.fault == Fault::Throttle).then_some(RETRY_AFTER)) {
        Some(seconds) => status.retry_after(seconds),
        None => status,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::faults::rule::tests::{request, rule};

    async fn code(faults: &Faults, request: &Request) -> Option<u16> {
        faults.before(request).await.refusal.map(|status| status.code)
    }

    #[tokio::test]
    async fn each_rule_counts_the_controllers_requests_and_the_first_refusal_wins() {
        let faults = Faults::new("controller".into(), None);
        faults
            .set(vec![rule("{fault: error, nth: 2}"), rule("{fault: throttle, nth: 2, times: 2}")]);
        let own = request("update", "");
        let other = Request { user: "admin".into(), ..own.clone() };
        for (request, expected) in
            [(&other, None), (&own, None), (&own, Some(500)), (&own, Some(429)), (&own, None)]
        {
            assert_eq!(code(&faults, request).await, expected);
        }
        let fired = Vec::from_iter(faults.fired().iter().map(|rule| rule.fault));
        assert_eq!(fired, [Fault::Error, Fault::Throttle]);
        let counts =
            Vec::from_iter(faults.sites().into_iter().map(|(site, n)| (site.is_shared, n)));
        assert_eq!(counts, [(false, 4), (true, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_shared_rule_spares_the_tests_reads_and_the_writes_that_it_waits_for() {
        let faults = Faults::new("controller".into(), None);
        faults.set(vec![rule("{fault: error, shared: true, times: always}")]);
        let [read, write, watch] = ["get", "update", "watch"]
            .map(|verb| Request { user: "admin".into(), ..request(verb, "") });
        for (request, expected) in [(&read, None), (&write, None), (&watch, Some(500))] {
            assert_eq!(code(&faults, request).await, expected, "{request:?}");
        }
        let test = async {
            for _ in 0..5 {
                faults.admit(&read).await;
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            }
        };
        assert_eq!(tokio::join!(code(&faults, &write), test).0, Some(500));
    }

    #[test]
    fn a_crash_is_refused_without_a_controller() {
        let document = json!({"faults": [{"fault": "crash"}]});
        let set = |crashes| {
            let mut book = RuleBook::default();
            Faults::new("controller".into(), crashes).add_to(&mut book);
            book.set(&document)
        };
        let refusal = set(None).expect_err("no controller").to_string();
        assert!(refusal.starts_with("faults[0].fault: ") && refusal.contains("--controller"));
        assert_eq!(set(Some(mpsc::channel(1).0)), Ok(()));
    }
}
