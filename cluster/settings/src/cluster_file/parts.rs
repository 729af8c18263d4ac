//! Flags of upstream's programs, as k3s and kubeadm pass them on, translated for the parts of one process.

use std::path::Path;

use findings::Findings;
use serde_json::Value;

use super::flags::Flags;
use super::gates;
use crate::controllers::ControllerSettings;
use crate::flags::{declares, name_and_value};
use crate::kubelet::config_file::arguments as arguments_of_file;
use crate::kubelet::upstream::Setting;
pub(super) use crate::upstream::Part;
use crate::upstream::Verdict;
use crate::{Key, Role, key, keys};

/// Flags of etcd that a cluster's process has under the same name.
pub(super) const OF_STORE: [Key; 4] =
    keys!["election-timeout", "heartbeat-interval", "memory-budget", "quota-backend-bytes"];

impl Part {
    /// The part of a flag such as `--kubelet-arg`.
    pub(super) fn of_flag(key: Key) -> Option<Self> {
        let parts = [
            (key!("kubelet-arg"), Self::Kubelet),
            (key!("kube-apiserver-arg"), Self::ApiServer),
            (key!("kube-controller-manager-arg"), Self::Controllers),
            (key!("kube-scheduler-arg"), Self::Scheduler),
            (key!("kube-proxy-arg"), Self::Proxy),
        ];
        parts.into_iter().find_map(|(own, part)| (own == key).then_some(part))
    }
}

/// True if both the kubelet and the API server have the flag, so that neither may unset the process's setting.
pub(super) fn is_shared(name: &str) -> bool {
    [Part::Kubelet, Part::ApiServer].iter().all(|part| part.flag(name).is_some())
}

impl Flags {
    /// Adds a flag of upstream's program for `part`.
    pub fn add_argument(&mut self, field: &str, part: Part, name: &str, value: &str) {
        let is_agent = self.role == Role::Agent;
        match (part, name) {
            _ if part.is_unset(name, value) => {
                if part == Part::Kubelet || part == Part::ApiServer && !is_shared(name) {
                    self.unset.push(name.to_owned());
                }
            }
            (Part::ApiServer | Part::Controllers | Part::Scheduler | Part::Store, _)
                if is_agent =>
            {
                self.findings.ignore(field)
            }
            (Part::Kubelet, "config") => self.add(field, key!("kubelet-config"), value),
            // An agent has the options of the kubelet alone, but chooses its directory and address as a server does.
            (Part::Kubelet, _)
                if is_agent
                    && self.find(name).is_some()
                    && !matches!(name, "root-dir" | "node-ip") =>
            {
                match Verdict::alone(part, name, value) {
                    Some(verdict) => self.follow(field, verdict),
                    None => self.add_own(field, Key::unchecked(name), value),
                }
            }
            (Part::Kubelet, "config-dir") => {
                self.kubelet_drop_ins = Some((field.to_owned(), self.path(value)))
            }
            (_, "feature-gates") if part != Part::Store => gates::judge(field, value, self),
            (Part::ApiServer, "runtime-config") => self.judge_versions(field, value),
            // Its former name.
            (Part::ApiServer, "service-account-api-audiences") => {
                self.add_own(field, key!("api-audiences"), value)
            }
            (Part::ApiServer, "enable-admission-plugins")
                if value.contains("PodSecurityPolicy") =>
            {
                let reason = "Kubernetes has removed PodSecurityPolicy; use Pod Security admission";
                self.findings.refuse(field, reason)
            }
            // All ports of the process share these.
            (Part::Controllers | Part::Scheduler, "tls-cipher-suites" | "tls-min-version") => {
                self.add_own(field, Key::unchecked(name), value)
            }
            _ => match Verdict::within_cluster(part, name, value) {
                Some(verdict) => self.follow(field, verdict),
                None => self.add_option(field, part, name, value),
            },
        }
    }

    /// Adds a flag that the table leaves open, if the process has it.
    fn add_option(&mut self, field: &str, part: Part, name: &str, value: &str) {
        let own = Key::unchecked(name);
        let has_option = self.find(name).is_some();
        match (part, name) {
            (Part::Store, _) => self.add_to_store(field, name, value),
            (Part::Proxy, _) => {
                self.add_own(field, key!("kube-proxy-arg"), &format!("{name}={value}"))
            }
            (Part::Scheduler, "bind-address") => {
                self.add_own(field, key!("scheduler-bind-address"), value)
            }
            (Part::Controllers, "bind-address") => {
                self.add_own(field, key!("controller-manager-bind-address"), value)
            }
            (Part::Scheduler, "config") => self.add_own(field, key!("scheduler-config"), value),
            (Part::Controllers, "service-cluster-ip-range") => self.add_own(field, own, value),
            (Part::Controllers, _) if declares::<ControllerSettings>(name) => {
                self.add_own(field, own, value)
            }
            (Part::Kubelet, _) if has_option => self.add_to_kubelet(field, name, value),
            (Part::ApiServer, _) if has_option => self.add_own(field, own, value),
            _ if part.is_default(name, value) => {}
            (Part::Kubelet, _) => self.add_to_kubelet(field, name, value),
            (Part::ApiServer, _) if self.role == Role::Test => self.add_own(field, own, value),
            (Part::ApiServer, _) => self.refuse_of(field, part, "apiserver", name),
            (Part::Controllers, _) => self.refuse_of(field, part, "controller-manager", name),
            (Part::Scheduler, _) => self.refuse_of(field, part, "scheduler", name),
        }
    }

    /// Adds a KubeletConfiguration, whose relative paths begin beside `file`. All other settings win over it.
    pub fn add_kubelet_document(&mut self, field: &str, document: Value, file: &Path) {
        self.kubelet_documents.push((field.to_owned(), document, file.to_owned()));
    }

    pub(super) fn read_kubelet_documents(&mut self) {
        self.read_drop_ins();
        // Of kind's patches the later one wins.
        while let Some((field, mut document, file)) = self.kubelet_documents.pop() {
            self.tolerate_fields(&field, &mut document);
            gates::drop_tolerated(&field, &mut document, self);
            let mut own = Findings::default();
            let words = arguments_of_file(&document, &file, &self.unset, &mut own);
            self.findings.include(&field, own);
            for (name, value) in words.iter().map(|word| name_and_value(word)) {
                // kubeadm always writes an endpoint.
                let is_overruled = name == "container-runtime-endpoint"
                    && matches!(
                        self.value(key!("runtime")),
                        Some("containers" | "hollow" | "none")
                    );
                // Taints for single nodes leave room for those of all.
                let is_open = self.value(Key::unchecked(name)).is_none()
                    || name == "register-with-taints" && matches!(self.role, Role::Up | Role::Test);
                if !is_overruled && is_open {
                    let setting = Setting::all().find(|setting| setting.flag == name);
                    let path = setting.map_or(name, |setting| setting.field);
                    self.add_argument(
                        format!("{field}.{path}").trim_start_matches('.'),
                        Part::Kubelet,
                        name,
                        value,
                    );
                }
            }
        }
    }

    fn add_to_kubelet(&mut self, field: &str, name: &str, value: &str) {
        // `add_own` checks a path, once it is absolute.
        let is_path = self.find(name).is_some_and(|flag| crate::kinds::Kind::of(flag).is_path());
        if !is_path
            && let Some(setting) = Setting::all().find(|setting| setting.flag == name)
            && setting.argument(field, value, &mut self.findings).is_none()
        {
            return;
        }
        let items = value.split(',').filter(|item| !item.is_empty());
        match name {
            "node-labels" | "register-with-taints" => {
                items.for_each(|one| self.add_own(field, Key::unchecked(name), one))
            }
            _ if self.role != Role::Test && self.find(name).is_none() => {
                self.refuse_of(field, Part::Kubelet, "kubelet", name)
            }
            _ => self.add_own(field, Key::unchecked(name), value),
        }
    }

    fn add_to_store(&mut self, field: &str, name: &str, value: &str) {
        if OF_STORE.contains(&Key::unchecked(name)) {
            return self.add_own(field, Key::unchecked(name), value);
        }
        let taken = OF_STORE.map(Key::name).join(", ");
        let reason =
            format!("the built-in store takes only {taken}; remove it, or use an external etcd");
        self.findings.refuse(field, reason);
    }

    /// Refuses a flag that the process lacks. Without a row in the table, a flag of upstream is an option of `command`.
    fn refuse_of(&mut self, field: &str, part: Part, command: &str, name: &str) {
        let reason = if part.flag(name).is_some() {
            format!(
                "it is not supported within one process; leave it out, or run `coracle {command}` alone"
            )
        } else {
            format!("it is unknown or not supported; see `coracle {command} --help`")
        };
        self.findings.refuse(field, reason);
    }
}
