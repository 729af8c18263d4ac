//! The settings that a dialect yields, each checked alone so that a refusal can name the field that it comes from.

use std::path::{Path, PathBuf};

use base::text::parse_bool;
use clap::{Arg, ArgAction, Command};
use findings::{Findings, Refusals};
use serde_json::Value;

use super::conventions::Conventions;
use super::parts::Part;
use crate::flags::{canonical, find, name_and_value};
use crate::kinds::{Kind, anchored, is};
use crate::kubelet::config_file::read as read_file;
use crate::kubelet::upstream::value_fault;
use crate::{Key, Role, Values, key, keys, test_cluster};

pub struct Flags {
    pub(super) role: Role,
    command: Command,
    /// The start of relative paths.
    directory: PathBuf,
    /// True if an input that is missing is refused.
    pub(super) needs_inputs: bool,
    /// The settings of sources with precedence.
    winners: Values,
    values: Values,
    added: Vec<(String, String)>,
    /// Each a field, a KubeletConfiguration and its file. All other settings win over them, so they are read last.
    pub(super) kubelet_documents: Vec<(String, Value, PathBuf)>,
    /// The field and the folder of the kubelet's `config-dir`.
    pub(super) kubelet_drop_ins: Option<(String, PathBuf)>,
    /// The flags of the kubelet and the API server that have an empty value, which wins over a file.
    pub(super) unset: Vec<String>,
    pub findings: Findings,
    /// Warnings about settings that have another effect here.
    pub(super) remarks: Vec<String>,
    pub(super) conventions: Conventions,
    /// kind's node images.
    pub(super) images: Vec<String>,
}

pub struct Outcome {
    /// Without the refused ones.
    pub values: Values,
    /// Each field with the flag that it stands for.
    pub fields: Vec<(String, String)>,
    /// The warnings, or the refusals.
    pub verdict: Result<Vec<String>, Refusals>,
}

impl Flags {
    pub fn new(role: Role, directory: &Path) -> Self {
        Self {
            role,
            command: role.command(),
            directory: directory.to_owned(),
            needs_inputs: false,
            winners: Values::default(),
            values: Values::default(),
            added: Vec::new(),
            kubelet_documents: Vec::new(),
            kubelet_drop_ins: None,
            unset: Vec::new(),
            findings: Findings::default(),
            remarks: Vec::new(),
            conventions: Conventions::default(),
            images: Vec::new(),
        }
    }

    /// Leaves out the settings that `winners` has.
    pub fn yielding_to(self, winners: Values) -> Self {
        Self { winners, ..self }
    }

    pub(super) fn find(&self, name: &str) -> Option<&Arg> {
        find(&self.command, name)
    }

    /// The value of a setting that wins, or of one that was added.
    pub(super) fn value(&self, key: Key) -> Option<&str> {
        let key = Key::from_flag(self.find(key.name())?);
        self.winners.get(key).or(self.values.get(key))
    }

    /// True also for a switch.
    pub(super) fn has(&self, key: Key) -> bool {
        let key = self.find(key.name()).map_or(key, Key::from_flag);
        self.winners.has(key) || self.values.has(key)
    }

    /// True if a source with precedence has the setting, so that an added value would not count.
    #[cfg(feature = "node")]
    pub(super) fn is_overridden(&self, key: Key) -> bool {
        self.winners.is_decided(key)
    }

    /// True if a list that wins has this item.
    #[cfg(feature = "node")]
    pub(super) fn lists(&self, key: Key, item: &str) -> bool {
        self.winners
            .entries()
            .any(|(name, _, items)| name == key && items.iter().any(|one| one == item))
    }

    /// Adds a flag of the command. A switch takes `true` or `false`.
    pub fn add(&mut self, field: &str, key: Key, value: &str) {
        if let Some(part) = Part::of_flag(key) {
            let (name, value) = name_and_value(value);
            return self.add_argument(&format!("{field} {name}"), part, name, value);
        }
        match key.name() {
            _ if key == key!("kubelet-config") => self.add_kubelet_file(field, value),
            #[cfg(feature = "node")]
            name if super::k3s::is_spelling(name)
                || (key, value) == (key!("flannel-backend"), "none") =>
            {
                self.findings.refuse(
                    field,
                    "this is a spelling of k3s; give it as a flag, or in k3s's config.yaml",
                )
            }
            name if name == "help" || keys!["config", "kubelet-env-file"].contains(&key) => {
                self.findings.refuse(field, "it is not a setting; leave it out")
            }
            _ => self.add_own(field, key, value),
        }
    }

    fn add_kubelet_file(&mut self, field: &str, path: &str) {
        let file = self.path(path);
        if let Some(document) = self.findings.check(field, read_file(&file)) {
            self.kubelet_documents.push((field.to_owned(), document, file));
        }
    }

    /// As [`Self::add`], for a flag that needs no translation.
    pub(super) fn add_own(&mut self, field: &str, key: Key, value: &str) {
        let flag = self.find(key.name()).cloned();
        let key = flag.as_ref().map_or(key, Key::from_flag);
        let name = key.name();
        // Go's flags also take `True` and `1`.
        let value = match parse_bool(value).filter(|_| flag.as_ref().is_some_and(is::<bool>)) {
            Some(true) => "true",
            Some(false) => "false",
            None => canonical(key, value),
        };
        if self.role == Role::Test {
            if test_cluster::is_agreed(key, value) {
                return;
            }
            if test_cluster::has_no_effect(key, value, self.value(key!("level"))) {
                return self.findings.ignore(field);
            }
        }
        let Some(flag) = &flag else { return self.lack(field, name) };
        // The hosts of a cluster share a file, and each adds its own labels and taints.
        let is_of_host = matches!(self.role, Role::Server | Role::Agent)
            && keys!["node-label", "node-labels", "node-taint", "node-taints"].contains(&key);
        let adds_to_file = key.declaration().is_some_and(|setting| setting.adds_to_file);
        if !is_of_host && !adds_to_file && self.winners.is_decided(key) {
            return;
        }
        // Nodes with numbers are those of the control plane's host.
        if self.role == Role::Agent && name.starts_with("node-") && value.contains('@') {
            return self.findings.ignore(field);
        }
        let mut new = Values::default();
        match (flag.get_action().takes_values(), value) {
            (true, _) | (false, "true") => new.add(flag, value, &self.directory),
            (false, "false") if self.values.has(key) => return,
            (false, "false") => return self.values.switch_off(key),
            (false, _) => return self.findings.refuse(field, "true or false is expected"),
        }
        let words = new.words();
        if words.iter().all(|word| self.added.iter().any(|(_, other)| other == word)) {
            return;
        }
        match self.contradiction(flag, name).or_else(|| self.fault(flag, &new)) {
            Some(reason) => self.findings.refuse(field, reason),
            None => {
                self.added.extend(words.into_iter().map(|word| (field.to_owned(), word)));
                self.values.append(new);
            }
        }
    }

    /// Judges a setting that the role does not have. An agent shares its file with the servers.
    fn lack(&mut self, field: &str, name: &str) {
        if self.role == Role::Agent && find(&Role::Server.command(), name).is_some() {
            return self.findings.ignore(field);
        }
        let lack = if self.role == Role::Test { "a test cluster has" } else { "there is" };
        let reason =
            format!("{lack} no flag --{name}; see `coracle {} --help-all`", self.role.name());
        self.findings.refuse(field, reason);
    }

    fn contradiction(&self, flag: &Arg, name: &str) -> Option<String> {
        let may_repeat = may_repeat(flag);
        let (other, theirs) =
            self.added.iter().find(|(_, other)| !may_repeat && name_and_value(other).0 == name)?;
        let theirs = if Kind::of(flag) == Kind::Secret { name } else { theirs };
        Some(format!("it contradicts {other} ({theirs}); one process has one value, so keep one"))
    }

    fn fault(&mut self, flag: &Arg, new: &Values) -> Option<String> {
        let key = Key::from_flag(flag);
        // A cluster that has run starts without its manifests.
        let is_needed =
            Kind::of(flag) == Kind::Input && (key != key!("apply") || self.role == Role::Test);
        let input = new.get(key).filter(|_| self.needs_inputs && is_needed);
        if let Some(path) = input.filter(|path| !path.contains("://") && !Path::new(path).exists())
        {
            return Some(format!("{path} does not exist"));
        }
        value_fault(self.command.try_get_matches_from_mut(new.words()))
    }

    /// A path as the file means it.
    pub(super) fn path(&self, text: &str) -> PathBuf {
        anchored(text, &self.directory)
    }

    /// A file's value as a flag takes it.
    pub(super) fn scalar(&mut self, field: &str, value: &Value) -> Option<String> {
        let reason = match value {
            Value::String(text) => return Some(text.clone()),
            Value::Null => return Some(String::new()),
            // 1.10 has become 1.1 by now.
            Value::Number(number) if number.is_f64() => "put a number with a point in quotes",
            Value::Bool(_) | Value::Number(_) => return Some(value.to_string()),
            Value::Array(_) | Value::Object(_) => "a single value is expected",
        };
        self.findings.refuse(field, reason);
        None
    }

    /// For a reader that learns the version of Kubernetes later. No setting may follow.
    pub fn take_gates(&mut self) -> findings::Gates {
        self.read_kubelet_documents();
        self.findings.take_gates()
    }

    pub fn finish(mut self) -> Outcome {
        self.read_kubelet_documents();
        let Self { values, added, findings, remarks, .. } = self;
        let warning = findings.finish().map(|ignored| ignored.warning());
        let verdict = warning.map(|warning| remarks.into_iter().chain(warning).collect());
        Outcome { values, fields: added, verdict }
    }
}

/// The kubelet and the API share one list of cipher suites, which must not grow by the other's.
pub(super) fn may_repeat(flag: &Arg) -> bool {
    matches!(flag.get_action(), ArgAction::Append)
        && Key::from_flag(flag) != key!("tls-cipher-suites")
}
