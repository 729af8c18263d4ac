//! The flags and the loop of a search, and its verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use local::exit::Usage;
use local::output::printable;
use local::progress::Progress;
use serde_json::{Map, Value};

use super::finding::{Finding, documents, with_drawn};
use super::trial::{Finished, Order};
use crate::cluster::plan::Plan;
use crate::faults::{Fault, FaultRule, draw, shrink};
use crate::report::ReportFile;

/// By default a run with faults may take this many times as long as the first run, plus `EXTRA_TIME`.
const SLOWDOWN: u32 = 5;
/// Longer than the time-outs of most tests, which tell more than a kill does.
const EXTRA_TIME: Duration = Duration::from_secs(120);
/// Seeds between two lines of progress.
const SEEDS_PER_LINE: u64 = 10;

#[derive(Debug, clap::Args)]
pub struct SeedOptions {
    /// Run the command with the faults of the seeds 1 to N, and shrink those of the first seed that breaks it
    #[arg(long, value_name = "N", group = "search", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// The same for this one seed
    #[arg(long, value_name = "S", group = "search")]
    seed: Option<u64>,
    /// Try all seeds, and print each distinct failure
    #[arg(long, requires = "seeds", conflicts_with = "seed")]
    keep_going: bool,
    /// Timeout of each run of a search [default: 2m plus five times the first run's time]
    #[arg(long, value_name = "DURATION", requires = "search", value_parser = base::duration::parse)]
    run_timeout: Option<Duration>,
}

impl SeedOptions {
    pub fn is_search(&self) -> bool {
        self.seeds.is_some() || self.seed.is_some()
    }

    fn range(&self) -> std::ops::RangeInclusive<u64> {
        self.seed.map_or(1..=self.seeds.unwrap_or_default(), |seed| seed..=seed)
    }
}

pub struct Search<'a> {
    options: &'a SeedOptions,
    /// The document of `--rules`, which holds in every run.
    own: Map<String, Value>,
    /// The controller's user.
    user: String,
    /// Gets the report of the first failure, or else that of the first run.
    report: Option<&'a ReportFile>,
    time_limit: Option<Duration>,
    findings: Vec<Finding>,
    /// With the first run that had each.
    denials: BTreeMap<String, String>,
}

impl<'a> Search<'a> {
    pub fn new(
        options: &'a SeedOptions,
        plan: &Plan,
        report: Option<&'a ReportFile>,
    ) -> anyhow::Result<Self> {
        let own = plan.rules.as_ref().map_or(Some(Map::new()), |own| own.as_object().cloned());
        Ok(Self {
            options,
            own: own.context(Usage("--rules: a map of lists is expected".to_owned()))?,
            user: plan.controller().user,
            report,
            time_limit: options.run_timeout,
            findings: Vec::new(),
            denials: BTreeMap::new(),
        })
    }

    /// Returns the exit code of the first run that failed, or 0. Faults in `excluded` are not drawn.
    pub fn run(mut self, excluded: &[Fault]) -> anyhow::Result<u8> {
        let first = self.trial("the run without faults", &[])?;
        self.write_report(&first)?;
        if !first.has_passed() {
            first.show()?;
            eprintln!("error: the suite fails without faults ({}); fix that first", first.ending());
            self.print_denials();
            return Ok(first.exit_code());
        }
        let sites = &first.outcome.sites;
        ensure!(
            !sites.is_empty(),
            "the user {} has made no request, so no fault would hit; start the controller with \
             --controller, or give it $CORACLE_CONTROLLER_KUBECONFIG",
            self.user
        );
        eprintln!("the run without faults passed in {:.1} s", first.took.as_secs_f64());
        self.time_limit.get_or_insert(SLOWDOWN * first.took + EXTRA_TIME);
        let (mut code, mut tried, mut fired) = (None, 0_u64, 0);
        for seed in self.options.range() {
            let mut drawn = draw(seed, sites, excluded);
            self.findings.iter().for_each(|known| known.avoid(&mut drawn));
            let run = self.trial(&format!("seed {seed}"), &drawn)?;
            (tried, fired) = (tried + 1, fired + run.outcome.fired.len());
            if !run.has_passed() {
                code.get_or_insert(run.exit_code());
                self.examine(seed, run)?;
                if !self.options.keep_going {
                    break;
                }
            }
            if tried.is_multiple_of(SEEDS_PER_LINE) && seed < *self.options.range().end() {
                eprintln!("{tried} seeds tried ...");
            }
        }
        self.print_verdict(tried, fired);
        Ok(code.unwrap_or(0))
    }

    /// Runs the suite. Of the rules that fired, only drawn ones are kept.
    fn trial(&mut self, name: &str, drawn: &[FaultRule]) -> anyhow::Result<Finished> {
        let order = Order { rules: with_drawn(&self.own, drawn), time_limit: self.time_limit };
        let mut run = order.perform(Progress::on_terminal(name))?;
        run.outcome.fired =
            drawn.iter().filter(|rule| run.outcome.fired.contains(rule)).cloned().collect();
        for denial in &run.outcome.report.denials {
            let mut action = denial.action.clone();
            // Tests make up their namespaces.
            action.target.namespace.clear();
            self.denials.entry(printable(&action.to_string())).or_insert_with(|| name.to_owned());
        }
        Ok(run)
    }

    /// Shrinks the faults of a run that has failed, and shows the failure unless it is known.
    fn examine(&mut self, seed: u64, mut failed: Finished) -> anyhow::Result<()> {
        let fired = failed.outcome.fired.clone();
        eprintln!("seed {seed} breaks the suite; shrinking its faults ({}) ...", fired.len());
        let (name, mut is_repeated) = (format!("a part of seed {seed}"), false);
        let fails = |rules: &[FaultRule]| -> anyhow::Result<Option<Vec<FaultRule>>> {
            let run = self.trial(&name, rules)?;
            if run.has_passed() {
                return Ok(None);
            }
            is_repeated = run.outcome.fired == rules;
            failed = run;
            Ok(Some(failed.outcome.fired.clone()))
        };
        let rules = shrink(fired, fails)?;
        if !is_repeated && !rules.is_empty() {
            is_repeated = !self.trial(&name, &rules)?.has_passed();
        }
        let (ending, symptom) = (failed.ending(), failed.symptom()?);
        let finding = Finding { seed, rules, ending, is_repeated, symptom };
        let is_alike =
            |known: &&Finding| known.has_faults_of(&finding) || known.looks_like(&finding);
        match self.findings.iter().find(is_alike) {
            Some(known) => eprintln!("seed {seed} fails like seed {}", known.seed),
            None => failed.show()?,
        }
        if self.findings.is_empty() {
            self.write_report(&failed)?;
        }
        if !self.findings.iter().any(|known| known.has_faults_of(&finding)) {
            self.findings.push(finding);
        }
        Ok(())
    }

    fn write_report(&self, run: &Finished) -> anyhow::Result<()> {
        self.report.map_or(Ok(()), |file| file.write(&run.outcome.report))
    }

    /// Standard output is YAML: a document of rules for each failure.
    fn print_verdict(&self, tried: u64, fired: usize) {
        let documents = documents(&self.findings, &self.own);
        let failures = documents.len();
        eprintln!("seeds tried: {tried}, rules that fired: {fired}, distinct failures: {failures}");
        if fired == 0 {
            eprintln!("warning: no drawn rule has fired; a suite that sets rules removes them");
        }
        if self.findings.iter().any(|finding| !finding.rules.is_empty()) {
            eprintln!("to replay a failure, save its document and give it to --rules");
        }
        print!("{}", documents.join("---\n"));
        self.print_denials();
    }

    fn print_denials(&self) {
        for (action, run) in &self.denials {
            println!("# RBAC denied {action} (first in {run})");
        }
    }
}
