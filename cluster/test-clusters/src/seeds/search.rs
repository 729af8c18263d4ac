//! The loop of a search. Standard output is YAML: a document of rules for each failure, as soon as it is known.

use std::collections::{BTreeSet, VecDeque};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use local::output::printable;
use local::progress::Progress;
use serde_json::{Map, Value, json};

use super::finding::Finding;
use super::judge::{Usual, deaths};
use super::junit::{self, Case};
use super::options::{SuiteOptions, with_faults};
use super::trial::{Finished, Order, Outcome, perform_all};
use super::waits::Baseline;
use crate::faults::{Fault, FaultRule, Site, draw};
use crate::report::{Action, write_file};

/// By default a run with faults may take this many times as long as the first run, plus `EXTRA_TIME`.
const SLOWDOWN: u32 = 5;
/// Longer than the time-outs of most tests, which tell more than a kill does.
const EXTRA_TIME: Duration = Duration::from_secs(120);
/// Seeds between two lines of progress.
const SEEDS_PER_LINE: u64 = 10;
const WITHOUT_FAULTS: &str = "the run without faults";

pub struct Search<'a> {
    pub(super) options: &'a SuiteOptions,
    /// The rules that hold in every run.
    pub(super) own: Map<String, Value>,
    /// The controller's.
    pub(super) user: String,
    /// Number of the last arguments that are the suite's command.
    pub(super) command_words: usize,
    pub(super) time_limit: Option<Duration>,
    /// Number of the seeds that run side by side.
    pub(super) jobs: usize,
    pub(super) usual: Usual,
    pub(super) baseline: Baseline,
    /// Those that fail the search.
    pub(super) findings: Vec<Finding>,
    /// Those that would with `--strict`.
    pub(super) warnings: Vec<Finding>,
    /// Number of the findings that have a document.
    pub(super) distinct: usize,
    cases: Vec<Case>,
    /// The denied requests, with the first run that had each.
    denials: Vec<(String, String)>,
    /// The rights that the controller has needed in any run.
    pub(super) rights: BTreeSet<Action>,
}

/// A seed that has run, and is not judged yet.
struct Tried {
    seed: u64,
    drawn: Vec<FaultRule>,
    run: Finished,
}

impl<'a> Search<'a> {
    pub fn new(
        options: &'a SuiteOptions,
        own: Map<String, Value>,
        user: String,
        command_words: usize,
    ) -> Self {
        let (usual, findings, warnings, distinct, cases, denials, rights) = Default::default();
        let time_limit = options.run_timeout;
        Self {
            options,
            own,
            user,
            command_words,
            time_limit,
            jobs: 1,
            usual,
            baseline: Baseline::default(),
            findings,
            warnings,
            distinct,
            cases,
            denials,
            rights,
        }
    }

    /// Returns the exit code of the first run that failed, or 0. Faults in `excluded` are not drawn.
    pub fn run(mut self, excluded: &[Fault], role: Option<&Path>) -> anyhow::Result<u8> {
        let code = self.try_all(excluded);
        for (action, run) in &self.denials {
            println!("# RBAC denied {action} (first in {run})");
        }
        match (code?, role) {
            (0, Some(path)) => self.prove_role(path).map(|()| 0),
            (code, _) => Ok(code),
        }
    }

    fn try_all(&mut self, excluded: &[Fault]) -> anyhow::Result<u8> {
        let first = self.trial(WITHOUT_FAULTS, &[])?;
        self.options.report.iter().try_for_each(|file| file.write(&first.outcome.report))?;
        let failure = (!first.has_passed()).then(|| first.outcome.ending());
        let details = if failure.is_some() { first.outputs()? } else { String::new() };
        eprint!("{details}");
        self.add_case(Case {
            name: "without faults".to_owned(),
            took: first.took,
            failure,
            details,
        })?;
        if !first.has_passed() {
            eprintln!(
                "error: the suite fails without faults ({}); fix that first",
                first.outcome.ending()
            );
            return Ok(first.exit_code());
        }
        eprintln!("{WITHOUT_FAULTS} passed in {:.1} s", first.took.as_secs_f64());
        warn_of_usual_harm(&first);
        self.time_limit.get_or_insert(SLOWDOWN * first.took + EXTRA_TIME);
        if !self.options.is_search() {
            return Ok(0);
        }
        ensure!(
            deaths(&first.outcome).is_empty()
                || first.outcome.sites.iter().any(|(site, _)| !site.is_shared),
            "the controller has exited before its first request:\n{}",
            first.outputs()?
        );
        let has_loop = !first.outcome.endless.is_empty();
        if has_loop && self.options.strict && !self.options.keep_going {
            eprintln!("error: with --strict, the loop without faults is a failure; fix that first");
            return Ok(1);
        }
        let sites = self.choose(first.outcome.sites)?;
        self.jobs = self.repeat_without_faults()?;
        let code = self.try_seeds(&sites, excluded)?;
        let warnings = self.warnings.len() + usize::from(has_loop);
        if warnings > 0 && !self.options.strict {
            eprintln!("warnings: {warnings}; with --strict they fail the search");
        }
        Ok(code.unwrap_or(u8::from(has_loop && self.options.strict)))
    }

    /// Learns which fields vary by themselves, and returns the number of runs that can go side by side.
    fn repeat_without_faults(&mut self) -> anyhow::Result<usize> {
        let jobs = self.options.range().take(self.options.jobs.into()).count();
        if jobs > 1 {
            let orders: Vec<Order> = (0..jobs).map(|_| self.order(&[])).collect();
            let runs = perform_all(orders, Progress::on_terminal("runs side by side"))?;
            let mut failures = runs.iter().filter_map(|run| self.usual.judge(&run.outcome));
            let Some(failure) = failures.find(|failure| failure.harm.is_disturbance()) else {
                runs.iter().for_each(|run| self.add_usual(&run.outcome));
                return Ok(jobs);
            };
            eprintln!(
                "warning: --jobs {}, so the seeds run one after another; the runs may share a port or a file",
                failure.text
            );
        }
        if !self.usual.inventories.is_empty() && !self.trial(WITHOUT_FAULTS, &[])?.has_passed() {
            eprintln!(
                "warning: a second run without faults has failed, so the suite is flaky, and fields may not be compared"
            );
        }
        Ok(1)
    }

    /// Seeds are judged in their order, and a failure is examined while nothing else runs. Returns the exit code of the
    /// first one.
    fn try_seeds(
        &mut self,
        sites: &[(Site, u64)],
        excluded: &[Fault],
    ) -> anyhow::Result<Option<u8>> {
        let (mut code, mut tried, mut fired) = (None, 0_u64, 0);
        let (mut seeds, mut waiting) = (self.options.range(), VecDeque::new());
        while code.is_none() || self.options.keep_going {
            if waiting.is_empty() {
                let next =
                    seeds.by_ref().take(self.jobs).map(|seed| (seed, draw(seed, sites, excluded)));
                waiting = self.run_seeds(next.collect())?;
            }
            let Some(Tried { seed, drawn, mut run }) = waiting.pop_front() else { break };
            let wanted = self.without_known(drawn.clone());
            if wanted != drawn {
                run = self.trial(&format!("seed {seed}"), &wanted)?;
            }
            (tried, fired) = (tried + 1, fired + run.outcome.fired.len());
            let (begun, took, exit_code) = (Instant::now(), run.took, run.exit_code().max(1));
            let case = self.examine(seed, run)?;
            code = code.or(case.failure.as_ref().map(|_| exit_code));
            self.add_case(Case { took: took + begun.elapsed(), ..case })?;
            if tried.is_multiple_of(SEEDS_PER_LINE) && seed < *self.options.range().end() {
                eprintln!("{tried} seeds tried ...");
            }
        }
        eprintln!(
            "seeds tried: {tried}, rules that fired: {fired}, distinct failures: {}",
            self.distinct
        );
        if fired == 0 {
            eprintln!("warning: no drawn rule has fired; a suite that sets rules removes them");
        }
        Ok(code)
    }

    fn run_seeds(
        &mut self,
        mut seeds: Vec<(u64, Vec<FaultRule>)>,
    ) -> anyhow::Result<VecDeque<Tried>> {
        for (_, drawn) in &mut seeds {
            *drawn = self.without_known(std::mem::take(drawn));
        }
        let orders: Vec<Order> = seeds.iter().map(|(_, drawn)| self.order(drawn)).collect();
        let names: Vec<String> = seeds.iter().map(|(seed, _)| format!("seed {seed}")).collect();
        let runs = perform_all(orders, Progress::on_terminal(names.join(", ")))?;
        let tried = seeds.into_iter().zip(runs).map(|((seed, drawn), mut run)| {
            self.note(&format!("seed {seed}"), &mut run, &drawn);
            Tried { seed, drawn, run }
        });
        Ok(tried.collect())
    }

    fn without_known(&self, mut drawn: Vec<FaultRule>) -> Vec<FaultRule> {
        self.findings.iter().for_each(|known| known.avoid(&mut drawn));
        drawn
    }

    /// The sites of the controller's own user, or else the shared ones.
    fn choose(&self, mut sites: Vec<(Site, u64)>) -> anyhow::Result<Vec<(Site, u64)>> {
        if sites.iter().any(|(site, _)| !site.is_shared) {
            sites.retain(|(site, _)| !site.is_shared);
            return Ok(sites);
        }
        ensure!(
            sites.iter().any(|(site, _)| site.verb == "watch"),
            "the user {} has made no request, and no other has watched, so no fault would hit a controller. A test \
             that calls Reconcile itself runs none; start one in the suite, or with `coracle run --controller`",
            self.user
        );
        eprintln!(
            "the controller has the test's credentials: faults hit watches, and writes while the test polls"
        );
        Ok(sites)
    }

    pub(super) fn order(&self, drawn: &[FaultRule]) -> Order {
        let rules = with_faults(&self.own, drawn.iter().map(|rule| json!(rule)).collect()).into();
        let usual = self.usual.inventories.clone();
        Order { rules, time_limit: self.time_limit, usual, ..Order::default() }
    }

    /// A run that passes without drawn rules adds to what is usual.
    pub(super) fn trial(&mut self, name: &str, drawn: &[FaultRule]) -> anyhow::Result<Finished> {
        let run = self.perform(name, self.order(drawn), drawn)?;
        if drawn.is_empty() && run.has_passed() {
            self.add_usual(&run.outcome);
        }
        Ok(run)
    }

    fn add_usual(&mut self, outcome: &Outcome) {
        self.usual.add(outcome);
        self.baseline.add(&outcome.report, &self.user);
    }

    pub(super) fn perform(
        &mut self,
        name: &str,
        order: Order,
        drawn: &[FaultRule],
    ) -> anyhow::Result<Finished> {
        let mut run =
            perform_all(vec![order], Progress::on_terminal(name))?.pop().context("no run")?;
        self.note(name, &mut run, drawn);
        Ok(run)
    }

    /// Notes the rights and denials of a run. Of the rules that fired, only drawn ones are kept.
    fn note(&mut self, name: &str, run: &mut Finished, drawn: &[FaultRule]) {
        run.outcome.fired =
            drawn.iter().filter(|rule| run.outcome.fired.contains(rule)).cloned().collect();
        let report = &run.outcome.report;
        self.rights
            .extend(report.permissions.iter().filter(|right| right.user == self.user).cloned());
        for denial in &report.denials {
            let mut action = denial.action.clone();
            // Tests make up their namespaces.
            action.target.namespace.clear();
            let action = printable(&action.to_string());
            if self.denials.iter().all(|(known, _)| *known != action) {
                self.denials.push((action, name.to_owned()));
            }
        }
    }

    fn add_case(&mut self, case: Case) -> anyhow::Result<()> {
        self.cases.push(case);
        self.options.junit.iter().try_for_each(|path| write_file(path, &junit::xml(&self.cases)))
    }
}

/// These do not count against a seed, and must not pass in silence.
fn warn_of_usual_harm(first: &Finished) {
    let deaths = deaths(&first.outcome);
    if !deaths.is_empty() {
        eprintln!("warning: the controller has died without faults (exit codes {deaths:?})");
    }
    // Where the controller ends with the suite, nothing shows whether a loop would have settled.
    let outcome = &first.outcome;
    for found in if outcome.inventory.is_some() { &outcome.endless } else { &outcome.report.loops }
    {
        eprintln!("warning: a loop without faults: {}", printable(&found.to_string()));
    }
    for refused in
        first.outcome.report.refusals.iter().filter(|refused| refused.count >= super::judge::STUCK)
    {
        eprintln!("warning: refused without faults: {}", printable(&refused.to_string()));
    }
}
