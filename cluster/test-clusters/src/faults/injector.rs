//! The fault rules in force, and the record of the faults that fired.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::SystemTime;

use apiserver::intercept::{Before, BeforeEvent, Injector, Request, WatchEnd};
use async_trait::async_trait;
use findings::Findings;
use resources::Status;
use resources::status::{Reason, ResourceName, Target};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

use super::rule::{Fault, FaultRule, Occasion, is_well_formed, resource_of};
use crate::report::Recorder;
use crate::rules::{Rule, RuleBook};

/// Rules that are remembered as fired; a suite can set new ones without end.
const MAX_FIRED: usize = 4096;
/// Sites that are counted; a client can make up resources.
const MAX_SITES: usize = 4096;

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
    recorder: OnceLock<Recorder>,
}

#[derive(Default)]
struct State {
    rules: Vec<Tally>,
    fired: Vec<FaultRule>,
    sites: BTreeMap<Site, u64>,
}

/// A rule in a cluster that has not started the controller.
#[derive(Deserialize)]
#[serde(transparent)]
struct WithoutCrash(FaultRule);

impl Rule for WithoutCrash {
    fn check(&self, findings: &mut Findings) {
        self.0.check(findings);
        if self.0.fault == Fault::Crash {
            let reason =
                "a crash needs a controller that `coracle run --controller CMD` has started";
            findings.refuse("fault", reason);
        }
    }
}

impl Faults {
    /// Without `crashes`, rules for a crash are refused.
    pub fn new(controller: String, crashes: Option<mpsc::Sender<Crash>>) -> Arc<Self> {
        Arc::new(Self { controller, crashes, state: Mutex::default(), recorder: OnceLock::new() })
    }

    /// Tells the report of each fault that fires. The first recorder stays.
    pub fn report_to(&self, recorder: &Recorder) {
        self.recorder.get_or_init(|| recorder.clone());
    }

    /// Adds the list `faults`.
    pub fn add_to(self: &Arc<Self>, book: &mut RuleBook) {
        let faults = self.clone();
        if self.crashes.is_some() {
            book.add("faults", move |rules: Vec<FaultRule>| faults.set(rules));
        } else {
            book.add("faults", move |rules: Vec<WithoutCrash>| {
                faults.set(rules.into_iter().map(|rule| rule.0).collect());
            });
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
            let (user, occasions) =
                (rule.user.as_ref().unwrap_or(&self.controller), rule.fault.occasion().plural());
            format!("the rule {rule} never fired; it selected {selected} {occasions} of {user}")
        };
        self.state().rules.iter().filter(|tally| !tally.has_fired).map(warning).collect()
    }

    /// The number of the controller's occasions at each site, whether or not a rule selected them.
    pub fn sites(&self) -> Vec<(Site, u64)> {
        self.state().sites.clone().into_iter().collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts the occasions, and offers each rule that hits one to `apply`, which returns false if an earlier
    /// rule has taken its place.
    fn meet(
        &self,
        occasions: &[Occasion],
        request: &Request,
        mut apply: impl FnMut(&FaultRule) -> bool,
    ) {
        let mut state = self.state();
        let State { rules, fired, sites } = &mut *state;
        let resource = resource_of(request);
        if request.user == self.controller && is_well_formed(&resource) {
            for &occasion in occasions {
                let site =
                    Site { occasion, verb: request.verb.clone(), resource: resource.clone() };
                if sites.len() < MAX_SITES || sites.contains_key(&site) {
                    *sites.entry(site).or_default() += 1;
                }
            }
        }
        for tally in rules {
            let rule = &tally.rule;
            if !occasions.contains(&rule.fault.occasion())
                || !rule.selects(request, &self.controller)
            {
                continue;
            }
            tally.selected += 1;
            if rule.hits(tally.selected) && apply(rule) {
                if !std::mem::replace(&mut tally.has_fired, true) && fired.len() < MAX_FIRED {
                    fired.push(FaultRule::clone(rule));
                }
                if let Some(recorder) = self.recorder.get() {
                    let (rule, request) = (rule.clone(), request.clone());
                    recorder.fault(&Fired { at: SystemTime::now(), rule, request });
                }
            }
        }
    }

    async fn crash(&self) {
        let Some(crashes) = &self.crashes else { return };
        let (crash, dead) = oneshot::channel();
        if crashes.send(crash).await.is_err() || dead.await.is_err() {
            tracing::debug!("the controller had ended before its crash");
        }
    }
}

#[async_trait]
impl Injector for Faults {
    fn before(&self, request: &Request) -> Before {
        let mut occasions = vec![Occasion::Request];
        occasions.extend(request.has_precondition.then_some(Occasion::Precondition));
        occasions.extend(request.takes_any_version.then_some(Occasion::AnyVersion));
        let mut before = Before::default();
        self.meet(&occasions, request, |rule| {
            if rule.fault == Fault::Delay {
                before.delay += rule.duration();
            } else if before.refusal.is_some() {
                return false;
            } else if rule.fault == Fault::StaleList {
                before.behind = before.behind.max(rule.behind.unwrap_or(1));
            } else {
                before.refusal = Some(refusal(rule, request));
            }
            true
        });
        before
    }

    async fn stored(&self, request: &Request) -> Option<Status> {
        let mut hits = Vec::new();
        self.meet(&[Occasion::Stored], request, |rule| {
            hits.push(rule.fault);
            true
        });
        if hits.contains(&Fault::Crash) {
            self.crash().await;
        }
        hits.contains(&Fault::LostAnswer).then(Status::request_timeout)
    }

    fn event(&self, watch: &Request) -> BeforeEvent {
        let mut before = BeforeEvent::default();
        self.meet(&[Occasion::Event], watch, |rule| {
            if rule.fault == Fault::Lag {
                before.lag = before.lag.max(rule.duration());
            } else if before.end.is_some() {
                return false;
            } else if rule.fault == Fault::Cut {
                before.end = Some(WatchEnd::Cut);
            } else {
                before.end = Some(WatchEnd::Expired);
            }
            true
        });
        before
    }
}

/// The answer of a conflict, a throttle or an error, in upstream's words. With `Retry-After` client-go tries
/// again by itself, so only a rule that asks for the header has it.
fn refusal(rule: &FaultRule, request: &Request) -> Status {
    let status = match (rule.fault, rule.code) {
        (Fault::Conflict, _) => {
            let resource = ResourceName { group: &request.group, plural: &request.resource };
            Status::modified(Target::new(resource, &request.name))
        }
        (Fault::Throttle, _) => {
            Status::new(429, Reason::TooManyRequests, "Too many requests, please try again later.")
        }
        (_, Some(503)) => {
            Status::unavailable("the server is currently unable to handle the request")
        }
        (_, Some(504)) => Status::request_timeout(),
        _ => Status::internal("etcdserver: leader changed"),
    };
    match rule.retry_after {
        Some(seconds) => status.retry_after(seconds),
        None => status,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::faults::rule::tests::{request, rule};

    #[test]
    fn a_conflict_waits_for_a_write_with_a_version_and_the_first_refusal_wins() {
        let faults = Faults::new("controller".into(), None);
        faults.set(vec![rule("{fault: conflict}"), rule("{fault: throttle, nth: 2, times: 2}")]);
        let code = |request: &Request| faults.before(request).refusal.map(|status| status.code);
        let blind = request("update", "");
        let versioned = Request { has_precondition: true, ..blind.clone() };
        let other = Request { user: "admin".into(), ..versioned.clone() };
        let codes = [&other, &blind, &versioned, &versioned, &versioned].map(code);
        assert_eq!(codes, [None, None, Some(409), Some(429), None]);
        let fired = Vec::from_iter(faults.fired().iter().map(|rule| rule.fault));
        assert_eq!(fired, [Fault::Conflict, Fault::Throttle]);
        let counts = Vec::from_iter(faults.sites().into_iter().map(|(site, n)| (site.occasion, n)));
        assert_eq!(counts, [(Occasion::Request, 4), (Occasion::Precondition, 3)]);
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
