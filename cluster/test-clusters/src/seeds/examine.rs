//! The way of a failed seed: it is shrunk, told on standard error at once, confirmed, and only then recorded.

use std::time::Duration;

use super::confirm::Verdict;
use super::finding::{Finding, Symptom};
use super::judge::{Failure, Harm};
use super::junit::Case;
use super::options::replay;
use super::search::Search;
use super::trial::Finished;
use crate::faults::{FaultRule, shrink};

/// Lines of the suite's output, and differences, that a report shows.
const OUTPUT_LINES: usize = 200;
const DIFFERENCES: usize = 20;
/// Rules that are tried alone before halves are. Most failures need one rule, a test gets stuck soon after that rule
/// has fired, and a run that fails is the slow kind, since it waits for a timeout.
const LIKELIEST: usize = 3;

/// A failure that is shrunk, and not confirmed yet.
pub(super) struct Suspect {
    pub finding: Finding,
    /// The last run that has failed in this way.
    pub run: Finished,
    /// True if a second run has failed in this way.
    pub is_repeated: bool,
    /// True if some of its rules alone have made the suite fail, and were excused.
    pub has_harmless_part: bool,
}

impl Search<'_> {
    /// Judges the run of a seed. The case has a failure if the search fails by it, and lacks its time.
    pub(super) fn examine(&mut self, seed: u64, run: Finished) -> anyhow::Result<Case> {
        let case = blank_case(seed);
        let failure = self.usual.judge(&run.outcome).filter(|failure| !self.has_warned_of(failure));
        let Some(failure) = failure else { return Ok(case) };
        let fired = run.outcome.fired.clone();
        let Some(mut suspect) = self.shrink(seed, run, failure)? else {
            eprintln!("seed {seed} is no failure: runs without faults do the same");
            return Ok(case);
        };
        if self.has_warned_of(&suspect.finding.failure) {
            eprintln!("seed {seed} repeats a warning, with {}", suspect.finding.listed());
            return Ok(case);
        }
        let told = suspect.finding.failure.harm;
        if self.known(&suspect.finding).is_none() {
            self.tell(&suspect)?;
        }
        let verdict = self.confirm(&mut suspect)?;
        if suspect.finding.failure.harm != told {
            self.tell(&suspect)?;
        }
        if matches!(verdict, Verdict::Confirmed) {
            return self.conclude(suspect, None);
        }
        let hidden = self.examine_others(&suspect.finding, &fired)?;
        let is_late = matches!(verdict, Verdict::Late);
        match hidden {
            Some(hidden) if is_late || hidden.failure.is_some() => Ok(hidden),
            _ if is_late => {
                let details = format!(
                    "seed {seed} is no failure: the controller recovers from {}, but later than the suite waits",
                    suspect.finding.listed()
                );
                eprintln!("{details}");
                Ok(Case { details, ..case })
            }
            _ => {
                let times = if suspect.is_repeated { "at first" } else { "once" };
                self.conclude(suspect, Some(&format!(" {times}, but no replay does,")))
            }
        }
    }

    /// Shrinking may have ended at harmless rules, and dropped one that breaks, alone or together with them.
    /// `None` if there is nothing to tell of the other rules that `fired`.
    fn examine_others(
        &mut self,
        harmless: &Finding,
        fired: &[FaultRule],
    ) -> anyhow::Result<Option<Case>> {
        let seed = harmless.seed;
        let others =
            Vec::from_iter(fired.iter().filter(|rule| !harmless.rules.contains(rule)).cloned());
        if others.is_empty() || others.len() == fired.len() {
            return Ok(None);
        }
        let run = self.trial(&format!("the rest of seed {seed}"), &others)?;
        let rest = self.examine(seed, run)?;
        if rest.failure.is_none() {
            let run = self.trial(&format!("all of seed {seed}"), fired)?;
            if let Some(failure) =
                self.usual.judge(&run.outcome).filter(|failure| !failure.harm.is_warning())
            {
                let (rules, symptom) = (run.outcome.fired.clone(), run.symptom()?);
                let finding = Finding { seed, rules, failure, is_erratic: false, symptom };
                // The first failure is explained, so it is no repetition.
                let mut all = Suspect { finding, run, is_repeated: false, has_harmless_part: true };
                if matches!(self.confirm(&mut all)?, Verdict::Confirmed) {
                    self.tell(&all)?;
                    return self.conclude(all, None).map(Some);
                }
            }
        }
        Ok((!rest.details.is_empty()).then_some(rest))
    }

    /// Records a failure or a warning. `doubt` makes it a warning, and follows its text.
    fn conclude(&mut self, suspect: Suspect, doubt: Option<&str>) -> anyhow::Result<Case> {
        let finding = &suspect.finding;
        let Finding { seed, failure, .. } = finding;
        let is_warning = (doubt.is_some() || failure.harm.is_warning()) && !self.options.strict;
        if self.findings.is_empty() && (!is_warning || self.warnings.is_empty()) {
            self.write_report(&suspect)?;
        }
        let (mut case, evidence) = (blank_case(*seed), self.evidence(&suspect)?);
        case.details =
            format!("{}\n{}\n\n{evidence}", finding.document(&self.own), self.replay(finding));
        if is_warning {
            let doubt = doubt.unwrap_or_default();
            println!("# Warning: seed {seed} {}{doubt} with {}", failure.text, finding.listed());
            self.warnings.push(suspect.finding);
        } else {
            case.failure = Some(format!("Seed {seed} {}", failure.text));
            self.record(suspect.finding);
        }
        Ok(case)
    }

    /// Later seeds keep the faults of a warning, which may yet cause a failure, so the warning comes again.
    fn has_warned_of(&self, failure: &Failure) -> bool {
        let is_same =
            |known: &Finding| Symptom::of(&known.failure.text) == Symptom::of(&failure.text);
        failure.harm.is_warning() && self.warnings.iter().any(is_same)
    }

    /// `None` if the run turns out to be a usual one.
    fn shrink(
        &mut self,
        seed: u64,
        mut failed: Finished,
        failure: Failure,
    ) -> anyhow::Result<Option<Suspect>> {
        let fired = failed.outcome.fired.clone();
        eprintln!("seed {seed} {}; shrinking its faults ({}) ...", failure.text, fired.len());
        let (name, mut is_repeated) = (format!("a part of seed {seed}"), false);
        if fired.is_empty() {
            self.trial(&name, &[])?;
        }
        let latest =
            failed.sequence.iter().rev().filter(|rule| fired.len() > 2 && fired.contains(rule));
        let likeliest: Vec<FaultRule> = latest.take(LIKELIEST).cloned().collect();
        let mut worse = None;
        let mut attempt = |rules: &[FaultRule]| -> anyhow::Result<_> {
            let run = self.trial(&name, rules)?;
            let Some(again) = self.usual.judge(&run.outcome) else { return Ok(None) };
            if again.harm != failure.harm {
                if failure.harm.is_warning() && !again.harm.is_warning() && !rules.is_empty() {
                    worse = Some((run, again));
                }
                return Ok(None);
            }
            (failed, is_repeated) = (run, true);
            Ok(Some(failed.outcome.fired.clone()))
        };
        let alone =
            likeliest.into_iter().find_map(|rule| attempt(&[rule]).transpose()).transpose()?;
        let rules = shrink(alone.unwrap_or(fired), attempt)?;
        // A warning must not hide a failure.
        if let Some((run, failure)) = worse {
            return self.shrink(seed, run, failure);
        }
        // Shrinking ends with a run without faults, which may have shown that the difference is a usual one.
        let Some(failure) = self.usual.judge(&failed.outcome) else { return Ok(None) };
        let finding =
            Finding { seed, rules, failure, is_erratic: false, symptom: failed.symptom()? };
        Ok(Some(Suspect { finding, run: failed, is_repeated, has_harmless_part: false }))
    }

    fn tell(&self, suspect: &Suspect) -> anyhow::Result<()> {
        let finding = &suspect.finding;
        let Finding { seed, failure, .. } = finding;
        eprint!("{}", self.evidence(suspect)?);
        eprintln!("seed {seed} {} with {}", failure.text, finding.listed());
        eprintln!("to replay seed {seed}: {}", self.replay(finding));
        Ok(())
    }

    fn evidence(&self, suspect: &Suspect) -> anyhow::Result<String> {
        let mut text = suspect.run.outputs()?;
        text.extend(self.differences(suspect).iter().map(|line| format!("difference: {line}\n")));
        Ok(text)
    }

    fn differences(&self, suspect: &Suspect) -> Vec<String> {
        self.usual.differences(&suspect.run.outcome).into_iter().take(DIFFERENCES).collect()
    }

    fn known(&self, finding: &Finding) -> Option<&Finding> {
        self.findings.iter().find(|known| known.has_faults_of(finding) || known.looks_like(finding))
    }

    fn record(&mut self, finding: Finding) {
        if let Some(known) = self.known(&finding) {
            println!(
                "# Seed {} fails like seed {}, with {}",
                finding.seed,
                known.seed,
                finding.listed()
            );
        } else {
            print!(
                "{}{}",
                if self.distinct > 0 { "---\n" } else { "" },
                finding.document(&self.own)
            );
            self.distinct += 1;
        }
        if !self.findings.iter().any(|known| known.has_faults_of(&finding)) {
            self.findings.push(finding);
        }
    }

    fn replay(&self, finding: &Finding) -> String {
        let seed = format!("--seed={}", finding.seed);
        let flags = match finding.failure.harm {
            // Only a search compares runs.
            Harm::State => vec![seed],
            Harm::Loop | Harm::Content => vec![seed, "--strict".to_owned()],
            Harm::Suite | Harm::Death | Harm::Refusals => finding
                .rules
                .iter()
                .flat_map(|rule| ["--fault".to_owned(), rule.to_string()])
                .collect(),
        };
        let words: Vec<_> =
            std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
        replay(&words, self.command_words, flags).to_string()
    }

    fn write_report(&self, suspect: &Suspect) -> anyhow::Result<()> {
        let Some(file) = &self.options.report else { return Ok(()) };
        let (finding, output) = (&suspect.finding, suspect.run.output()?);
        let lines: Vec<&str> = output.lines().collect();
        let mut report = suspect.run.outcome.report.clone();
        if let Some(run) = &mut report.run {
            run.has_passed = false;
            run.verdict = format!("Seed {} {}", finding.seed, finding.failure.text);
            run.command = self.replay(finding);
            run.output = lines[lines.len().saturating_sub(OUTPUT_LINES)..].join("\n");
            run.differences = self.differences(suspect);
        }
        file.write(&report)
    }
}

fn blank_case(seed: u64) -> Case {
    Case {
        name: format!("seed {seed}"),
        took: Duration::ZERO,
        failure: None,
        details: String::new(),
    }
}
