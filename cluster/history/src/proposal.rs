//! An undo in separate calls, for a caller that shows the plan and asks the user by itself.

use std::time::Duration;

use anyhow::ensure;
use apiserver::history::api::{Moment, Options, Plan, Undo};
use serde_json::{Value, json};

use crate::connection::{Connection, Error, path};
use crate::outcome::Concerned;
use crate::plan::{Consent, Course, Verdict, faults, keep_losses};
use crate::plan_text::{title, way_past_successors};
use crate::text::Colours;
use crate::undo::{check_namespace, explain_earlier_release};
use crate::wait::{Observer, Readiness};

/// As the default of `coracle undo --timeout`.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A plan, with the request that leads to it.
pub struct Proposal {
    /// Empty for the whole cluster.
    namespace: String,
    undo: Undo,
    plan: Plan,
    concerned: Concerned,
}

pub struct Outcome {
    pub plan: Plan,
    /// The steps that were left undone, with the reasons.
    pub faults: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "nothing was changed, since the cluster has changed and the plan with it; read the plan again"
)]
pub struct Outdated;

impl Proposal {
    /// Asks for the plan of a numbered change or of a time, and writes nothing.
    pub fn new(connection: &Connection, namespace: String, mut undo: Undo) -> anyhow::Result<Self> {
        undo.options =
            Options { perform: false, batch: rand::random::<u32>().max(1), ..undo.options };
        let mut proposal =
            Self { namespace, undo, plan: Plan::default(), concerned: Concerned::default() };
        proposal.plan = proposal.ask(connection, proposal.undo.options)?;
        proposal.concerned = proposal.course(connection).examine(&mut proposal.plan);
        // With the plan's revision, the server makes conflicts of later changes.
        if let Some(moment) = &proposal.plan.moment {
            proposal.undo.to = Some(Moment { seconds_ago: None, ..moment.clone() });
        }
        Ok(proposal)
    }

    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    pub fn title(&self) -> String {
        title(&self.plan).unwrap_or_default()
    }

    pub fn warnings(&self) -> Vec<String> {
        self.plan.warnings.iter().cloned().chain(way_past_successors(&self.plan)).collect()
    }

    pub fn verdict(&self) -> Verdict {
        Verdict::new(&self.plan, self.undo.options, None)
    }

    /// Fails with [`Outdated`] unless the same request still has the same effects. Does not wait for the workloads.
    pub fn perform(&self, connection: &Connection) -> anyhow::Result<Outcome> {
        let options = self.undo.options;
        ensure!(self.verdict() == Verdict::Ready, "this plan cannot be performed");
        if effects(&self.ask(connection, options)?) != effects(&self.plan) {
            return Err(Outdated.into());
        }
        let mut plan = self.ask(connection, Options { perform: true, ..options })?;
        keep_losses(&mut plan, &self.plan.steps);
        let faults = faults(&plan, options.force);
        if faults.is_empty() {
            self.concerned.restart(connection);
        }
        Ok(Outcome { faults, plan })
    }

    /// Waits as `coracle undo` does after its writes.
    pub fn wait(
        &self,
        connection: &Connection,
        observe: Observer<'_>,
    ) -> anyhow::Result<Readiness> {
        let send = |options: Options, _: Option<i64>| self.send(connection, options);
        self.course(connection).readiness(
            &send,
            self.undo.options,
            &self.plan,
            &self.concerned,
            observe,
        )
    }

    fn ask(&self, connection: &Connection, options: Options) -> anyhow::Result<Plan> {
        let send = |options: Options, _: Option<i64>| self.send(connection, options);
        self.course(connection).settled(&send, options, None)
    }

    fn course<'a>(&self, connection: &'a Connection) -> Course<'a> {
        let consent = Consent {
            dry_run: false,
            force: self.undo.options.force,
            yes: true,
            no_wait: false,
            timeout: TIMEOUT,
        };
        Course {
            consent,
            connection,
            is_json: false,
            colours: Colours::default(),
            failing: &[],
            find_hindrances: None,
        }
    }

    fn send(&self, connection: &Connection, options: Options) -> Result<Plan, Error> {
        let path = path(&self.namespace, "undos", &[]);
        let asked = connection.post(&path, &Undo { options, ..self.undo.clone() });
        let given = Some(self.namespace.as_str()).filter(|name| !name.is_empty());
        check_namespace(asked.map_err(explain_earlier_release), given)
    }
}

/// All that a user agrees to. Notes are left out, since they may tell an age.
fn effects(plan: &Plan) -> Vec<Value> {
    let steps = plan.steps.iter().filter(|step| step.writes() || step.blocks());
    steps
        .map(|it| {
            json!([it.task, it.object, it.fields, it.more_fields, it.conflict, it.loss, it.error])
        })
        .collect()
}
