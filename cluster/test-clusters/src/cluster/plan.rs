//! The flags of a test cluster with the contents of their files, checked before anything starts.

use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use local::exit::Usage;
use objects::Identity;
use serde_json::Value;
use settings::Record;
use settings::manifests::Manifest;
use settings::test_cluster::TestSettings;

use super::TestClusterOptions;
use crate::state::State;

/// The user of the controller's kubeconfig, unless it is a ServiceAccount.
pub const CONTROLLER: &str = "controller";

pub struct Plan {
    pub options: TestClusterOptions,
    pub settings: TestSettings,
    /// Those of `--crds`, then those of `--apply`.
    pub manifests: Vec<Manifest>,
    pub rules: Option<Value>,
    pub state: Option<State>,
}

impl Plan {
    pub fn read(options: &TestClusterOptions, record: &Record) -> anyhow::Result<Self> {
        let settings = TestSettings::of(record)?;
        anyhow::ensure!(
            options.rules.as_deref() != Some(Path::new("-")),
            Usage("--rules: standard input has another use here; give a file".to_owned())
        );
        let refused = |flag: &str, error: anyhow::Error| Usage(format!("{flag}: {error:#}"));
        let mut all = Vec::new();
        for path in &options.crds {
            all.extend(definitions(path).map_err(|error| refused("--crds", error))?);
        }
        all.extend(settings.manifests.read()?);
        let rules = options.rules.as_deref().map(crate::rules::read).transpose();
        let state = options.from.as_deref().map(State::read).transpose();
        Ok(Self {
            options: options.clone(),
            settings,
            manifests: all,
            rules: rules.map_err(|error| refused("--rules", error))?,
            state: state.map_err(|error| refused("--from", error))?,
        })
    }

    pub fn controller(&self) -> Identity {
        match &self.options.controller_account {
            Some(account) => Identity::service_account(&account.namespace, &account.name),
            None => Identity::new(CONTROLLER, &[]),
        }
    }

    /// The clock's distance from real time. Objects of a state that was saved after an advance must not lie in
    /// the future.
    pub fn clock_start(&self) -> SignedDuration {
        let ahead = |state: &State| state.saved_at.saturating_sub(Timestamp::now().as_second());
        let ahead = self.state.as_ref().map_or(0, ahead).max(0);
        self.options.clock_start.unwrap_or(SignedDuration::from_secs(ahead))
    }
}

/// Other objects are passed over, as envtest does, so that a whole bundle can be given.
fn definitions(path: &Path) -> anyhow::Result<Vec<Manifest>> {
    let mut found = settings::manifests::read(&[path.to_owned()])?;
    found.retain(|manifest| manifest.definition().is_some());
    anyhow::ensure!(
        !found.is_empty(),
        "{} has no CustomResourceDefinition; other objects are for --apply",
        path.display()
    );
    Ok(found)
}
