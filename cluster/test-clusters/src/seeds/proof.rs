//! `--prove-role`: runs of the suite in which the controller has only the rights that it has needed so far.

use std::path::Path;

use anyhow::{bail, ensure};
use local::output::printable;

use super::search::Search;
use super::trial::Order;
use crate::report::{role, write_file};

/// A right can show only once another is granted, or on a path that timing chooses.
const MAX_RUNS: usize = 4;

impl Search<'_> {
    /// Writes the roles only if the suite has passed with them, and RBAC has denied the controller nothing.
    pub(super) fn prove_role(&mut self, path: &Path) -> anyhow::Result<()> {
        ensure!(
            !self.rights.is_empty(),
            "--prove-role: the user {} has needed no right; start the controller with --controller, or give it \
             $CORACLE_CONTROLLER_KUBECONFIG",
            self.user
        );
        for _ in 0..MAX_RUNS {
            let granted = Vec::from_iter(self.rights.iter().cloned());
            let manifests = role::manifests(&self.user, &granted);
            let order = Order { role: Some(manifests.clone()), ..self.order(&[]) };
            let run = self.perform("the run with the role", order, &[])?;
            let denied =
                run.outcome.report.denials.iter().find(|denial| denial.action.user == self.user);
            if run.has_passed() && denied.is_none() {
                eprintln!("the suite has passed with only the rights in {}", path.display());
                return write_file(path, &role::documents(manifests)?);
            }
            if self.rights.len() == granted.len() {
                eprint!("{}", run.outputs()?);
                match denied {
                    Some(denial) => bail!(
                        "--prove-role: no role allows {}",
                        printable(&denial.action.to_string())
                    ),
                    None => bail!(
                        "--prove-role: the suite fails with the role ({})",
                        run.outcome.ending()
                    ),
                }
            }
        }
        bail!("--prove-role: the controller has needed new rights in each of {MAX_RUNS} runs")
    }
}
