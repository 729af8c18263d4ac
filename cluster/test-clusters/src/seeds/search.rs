//! The loop of a search. Standard output is YAML: a document of rules for each failure, as soon as it is known.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use local::output::printable;
use local::progress::Progress;
use serde_json::{Map, Value, json};

use super::finding::Finding;
use super::judge::{Failure, Harm, Usual, deaths};
use super::junit::{self, Case};
use super::options::{SuiteOptions, replay, with_faults};
use super::trial::{Finished, Order};
use crate::faults::{Fault, FaultRule, Site, draw, shrink};
use crate::report::{Action, write_file};

/// By default a run with faults may take this many times as long as the first run, plus `EXTRA_TIME`.
const SLOWDOWN: u32 = 5;
/// Longer than the time-outs of most tests, which tell more than a kill does.
const EXTRA_TIME: Duration = Duration::from_secs(120);
/// Seeds between two lines of progress.
const SEEDS_PER_LINE: u64 = 10;
const WITHOUT_FAULTS: &str = "the run without faults";

pub struct Search<'a> {
    options: &'a SuiteOptions,
    /// The rules that hold in every run.
    own: Map<String, Value>,
    /// The controller's.
    pub(super) user: String,
    /// Number of the last arguments that are the suite's command.
    command_words: usize,
    time_limit: Option<Duration>,
    usual: Usual,
    findings: Vec<Finding>,
    /// Number of the findings that have a document.
    distinct: usize,
    cases: Vec<Case>,
    /// The denied requests, with the first run that had each.
    denials: Vec<(String, String)>,
    /// The rights that the controller has needed in any run.
    pub(super) rights: BTreeSet<Action>,
}

impl<'a> Search<'a> {
    pub fn new(
        options: &'a SuiteOptions,
        own: Map<String, Value>,
        user: String,
        command_words: usize,
    ) -> Self {
        let (usual, findings, distinct, cases, denials, rights) = Default::default();
        let time_limit = options.run_timeout;
        Self {
            options,
            own,
            user,
            command_words,
            time_limit,
            usual,
            findings,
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
        self.write_report(&first, None)?;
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
        self.usual.add(&first.outcome);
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
        let sites = self.choose(first.outcome.sites)?;
        let (mut code, mut tried, mut fired) = (None, 0_u64, 0);
        for seed in self.options.range() {
            let mut drawn = draw(seed, &sites, excluded);
            self.findings.iter().for_each(|known| known.avoid(&mut drawn));
            let (begun, run) = (Instant::now(), self.trial(&format!("seed {seed}"), &drawn)?);
            (tried, fired) = (tried + 1, fired + run.outcome.fired.len());
            let exit_code = run.exit_code().max(1);
            let (failure, details) = match self.judge(&run)? {
                Some(failure) => self.examine(seed, run, failure)?,
                None => (None, String::new()),
            };
            code = code.or(failure.as_ref().map(|_| exit_code));
            self.add_case(Case {
                name: format!("seed {seed}"),
                took: begun.elapsed(),
                failure,
                details,
            })?;
            if code.is_some() && !self.options.keep_going {
                break;
            }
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
        Ok(code.unwrap_or(0))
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
        Order { rules, time_limit: self.time_limit, ..Order::default() }
    }

    fn trial(&mut self, name: &str, drawn: &[FaultRule]) -> anyhow::Result<Finished> {
        self.perform(name, &self.order(drawn), drawn)
    }

    /// Runs the suite. Of the rules that fired, only drawn ones are kept.
    pub(super) fn perform(
        &mut self,
        name: &str,
        order: &Order,
        drawn: &[FaultRule],
    ) -> anyhow::Result<Finished> {
        let mut run = order.perform(Progress::on_terminal(name))?;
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
        Ok(run)
    }

    fn judge(&mut self, run: &Finished) -> anyhow::Result<Option<Failure>> {
        if self
            .usual
            .judge(&run.outcome)
            .is_some_and(|failure| self.usual.needs_second_run(&failure))
        {
            let second = self.trial(WITHOUT_FAULTS, &[])?;
            self.usual.add(&second.outcome);
        }
        Ok(self.usual.judge(&run.outcome))
    }

    /// Shrinks the faults of a run that has failed, and tells the result. Returns the failure unless the controller is
    /// only late, and the details for JUnit.
    fn examine(
        &mut self,
        seed: u64,
        mut failed: Finished,
        mut failure: Failure,
    ) -> anyhow::Result<(Option<String>, String)> {
        let fired = failed.outcome.fired.clone();
        eprintln!("seed {seed} {}; shrinking its faults ({}) ...", failure.text, fired.len());
        let (name, mut is_repeated) = (format!("a part of seed {seed}"), false);
        let rules = shrink(fired, |rules| -> anyhow::Result<_> {
            let run = self.trial(&name, rules)?;
            let Some(same) = self.judge(&run)?.filter(|again| again.harm == failure.harm) else {
                return Ok(None);
            };
            is_repeated = run.outcome.fired == rules;
            (failed, failure) = (run, same);
            Ok(Some(failed.outcome.fired.clone()))
        })?;
        if !is_repeated && !rules.is_empty() {
            let replayed = self.trial(&name, &rules)?;
            is_repeated = self.judge(&replayed)?.is_some();
        }
        let listed = Vec::from_iter(rules.iter().map(FaultRule::to_string)).join(", ");
        let may_be_late =
            is_repeated && !rules.is_empty() && matches!(failure.harm, Harm::Suite | Harm::State);
        let patient = if may_be_late { self.with_patience(seed, &rules)? } else { None };
        if patient.as_ref().is_some_and(|run| self.usual.is_late(&run.outcome)) {
            let note = format!(
                "seed {seed} is no failure: the controller recovers from {listed}, but later than the suite waits"
            );
            eprintln!("{note}");
            return Ok((None, note));
        }
        // The first run may only show that the suite gave up, and this one what went wrong after that.
        if let Some((again, run)) =
            patient.and_then(|run| Some((self.usual.judge(&run.outcome)?, run)))
        {
            if run.outcome.has_given_up {
                let patience = base::duration::format(self.options.patience);
                eprintln!(
                    "seed {seed}: the failed request has not come again within {patience}; see --patience"
                );
            }
            (failure.text, failed) = (again.text, run);
        }
        let finding = Finding { seed, rules, failure, is_repeated, symptom: failed.symptom()? };
        let (verdict, outputs) =
            (format!("Seed {seed} {}", finding.failure.text), failed.outputs()?);
        let (document, replay) = (finding.document(&self.own), self.replay(&finding));
        match self
            .findings
            .iter()
            .find(|known| known.has_faults_of(&finding) || known.looks_like(&finding))
        {
            Some(known) => println!("# Seed {seed} fails like seed {}, with {listed}", known.seed),
            None => {
                eprintln!("{outputs}to replay seed {seed}: {replay}");
                print!("{}{document}", if self.distinct > 0 { "---\n" } else { "" });
                self.distinct += 1;
            }
        }
        if self.findings.is_empty() {
            self.write_report(&failed, Some((&verdict, &replay)))?;
        }
        if !self.findings.iter().any(|known| known.has_faults_of(&finding)) {
            self.findings.push(finding);
        }
        Ok((Some(verdict), format!("{document}\n{replay}\n\n{outputs}")))
    }

    /// Repeats the run, and holds the test's polls back while the controller recovers. `None` if a rule has not
    /// fired this time.
    fn with_patience(
        &mut self,
        seed: u64,
        rules: &[FaultRule],
    ) -> anyhow::Result<Option<Finished>> {
        let patience = self.options.patience;
        let time_limit =
            self.time_limit.map(|limit| limit.saturating_add(patience).saturating_mul(2));
        let order = Order { patience: Some(patience), time_limit, ..self.order(rules) };
        let run = self.perform(&format!("seed {seed} with patience"), &order, rules)?;
        Ok(Some(run).filter(|run| run.outcome.fired == rules))
    }

    fn replay(&self, finding: &Finding) -> String {
        let flags = match finding.failure.harm {
            Harm::State => vec![format!("--seed={}", finding.seed)], // Only a search compares objects.
            _ => finding
                .rules
                .iter()
                .flat_map(|rule| ["--fault".to_owned(), rule.to_string()])
                .collect(),
        };
        let words =
            Vec::from_iter(std::env::args_os().map(|word| word.to_string_lossy().into_owned()));
        replay(&words, self.command_words, flags).to_string()
    }

    /// `found` is the verdict, with the command that replays it.
    fn write_report(&self, run: &Finished, found: Option<(&str, &str)>) -> anyhow::Result<()> {
        let Some(file) = &self.options.report else { return Ok(()) };
        let mut report = run.outcome.report.clone();
        if let (Some(run), Some((verdict, command))) = (&mut report.run, found) {
            (run.has_passed, run.verdict, run.command) =
                (false, verdict.to_owned(), command.to_owned());
        }
        file.write(&report)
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
    for refused in
        first.outcome.report.refusals.iter().filter(|refused| refused.count >= super::judge::STUCK)
    {
        eprintln!("warning: refused without faults: {}", printable(&refused.to_string()));
    }
}
