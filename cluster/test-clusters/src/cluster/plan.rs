//! The flags of a test cluster with the contents of their files, checked before anything starts.

use std::collections::BTreeSet;
use std::path::Path;

use base::version::Minor;
use jiff::{SignedDuration, Timestamp};
use local::exit::Usage;
use objects::Identity;
use objects::fields::{text, text_or};
use serde_json::{Value, json};
use settings::Record;
use settings::manifests::Manifest;
use settings::test_cluster::TestSettings;

use super::backup::{Backup, BackupChoice, OpenBackup};
use super::{TestClusterOptions, kustomize};
use crate::state::State;

/// The user of the controller's kubeconfig, unless it is a ServiceAccount.
pub const CONTROLLER: &str = "controller";
const BUILT_IN_NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];

pub struct Plan {
    pub options: TestClusterOptions,
    pub settings: TestSettings,
    /// The objects of `--crds`, then those of `--apply`.
    pub manifests: Vec<Manifest>,
    pub rules: Option<Value>,
    pub state: Option<State>,
    pub backup: Option<Backup>,
    /// Set if the caller runs the controller.
    pub webhook_port: Option<u16>,
    /// True if the manifests have all of the controller's rights.
    pub is_restricted: bool,
}

impl Plan {
    pub fn read(
        options: &TestClusterOptions,
        record: &Record,
        open: OpenBackup,
    ) -> anyhow::Result<Self> {
        let mut settings = TestSettings::of(record)?;
        settings.api.version.for_tests()?.into_iter().for_each(Minor::emulate);
        anyhow::ensure!(
            options.rules.as_deref() != Some(Path::new("-")),
            Usage("--rules: standard input has another use here; give a file".to_owned())
        );
        let refused = |flag: &str, error: anyhow::Error| Usage(format!("{flag}: {error:#}"));
        let mut all = Vec::new();
        for path in &options.crds {
            all.extend(definitions(path).map_err(|error| refused("--crds", error))?);
        }
        all.extend(
            kustomize::read(&settings.manifests.paths())
                .map_err(|error| refused("--apply", error))?,
        );
        add_namespaces(&mut all);
        let rules = options.rules.as_deref().map(crate::rules::read).transpose();
        let rules = rules.map_err(|error| refused("--rules", error))?;
        let choice = BackupChoice::of(options, settings.level)?;
        let state =
            options.from.as_deref().filter(|_| choice.is_none()).map(State::read).transpose();
        let backup = choice.map(|choice| Backup::open(&choice, open, &mut settings)).transpose();
        Ok(Self {
            options: options.clone(),
            settings,
            manifests: all,
            rules,
            backup: backup.map_err(|error| refused("--from", error))?,
            state: state.map_err(|error| refused("--from", error))?,
            webhook_port: None,
            is_restricted: options.controller_account.is_some(),
        })
    }

    /// Takes the controller out of all bindings, and gives it the rights of `role`.
    pub fn grant_only(&mut self, role: &[Value]) {
        let controller = self.controller();
        for Manifest { object, .. } in &mut self.manifests {
            let namespace = text_or(object, "metadata.namespace", "default").to_owned();
            let is_it = |subject: &Value| match (text(subject, "kind"), text(subject, "name")) {
                ("ServiceAccount", name) => {
                    let own = Some(text(subject, "namespace")).filter(|own| !own.is_empty());
                    Identity::service_account(own.unwrap_or(&namespace), name).user
                        == controller.user
                }
                ("Group", name) => controller.is_in(name),
                (_, name) => name == controller.user,
            };
            if text(object, "kind").ends_with("RoleBinding")
                && let Some(Value::Array(subjects)) = object.get_mut("subjects")
            {
                subjects.retain(|subject| !is_it(subject));
            }
        }
        self.manifests.extend(
            role.iter()
                .map(|object| Manifest { file: "--prove-role".into(), object: object.clone() }),
        );
        add_namespaces(&mut self.manifests);
        self.is_restricted = true;
    }

    pub fn controller(&self) -> Identity {
        match &self.options.controller_account {
            Some(account) => Identity::service_account(&account.namespace, &account.name),
            None => Identity::new(CONTROLLER, &[]),
        }
    }

    /// The clock's distance from real time. Objects of a state that was saved after an advance must not lie in
    /// the future. A backup goes on from its own time, or all that has expired since would be deleted.
    pub fn clock_start(&self) -> SignedDuration {
        let ahead = |state: &State| state.saved_at.saturating_sub(Timestamp::now().as_second());
        let ahead = self.state.as_ref().map_or(0, ahead).max(0);
        let of_backup = |backup: &Backup| backup.opened.created - Timestamp::now().as_second();
        let seconds = self.backup.as_ref().map_or(ahead, of_backup);
        self.options.clock_start.unwrap_or(SignedDuration::from_secs(seconds))
    }
}

/// A project's parts, such as kubebuilder's `config/rbac`, name a namespace that another part makes.
fn add_namespaces(all: &mut Vec<Manifest>) {
    let mut known = BTreeSet::from(BUILT_IN_NAMESPACES.map(str::to_owned));
    let made = all.iter().filter(|one| one.object["kind"] == "Namespace");
    known.extend(made.map(|one| text(&one.object, "metadata.name").to_owned()));
    let missing = all.iter().filter_map(|Manifest { file, object }| {
        let name = text_or(object, "metadata.namespace", "default");
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        known.insert(name.to_owned()).then(|| Manifest { file: file.clone(), object })
    });
    let missing = Vec::from_iter(missing);
    all.splice(..0, missing);
}

/// Other objects are passed over, as envtest does, so that a whole bundle can be given.
fn definitions(path: &Path) -> anyhow::Result<Vec<Manifest>> {
    let mut found = kustomize::read(&[path.to_owned()])?;
    found.retain(|manifest| manifest.definition().is_some());
    anyhow::ensure!(
        !found.is_empty(),
        "{} has no CustomResourceDefinition; other objects are for --apply",
        path.display()
    );
    Ok(found)
}
