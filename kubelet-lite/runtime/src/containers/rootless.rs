//! Containers of a node without root: what its user namespace lacks is left out of their configuration where
//! they run as well without it, and is an error otherwise.

use std::path::Path;

use serde_json::{Value, json};

use super::cgroup;
use super::host_namespaces::HostNamespaces;
use super::state::host_file;
use super::user::Identity;
use runtime_contract::host::user_namespace::Ids;

/// Group of terminals in most images.
const TTY: u32 = 5;
/// Mount point of the message queues of their IPC namespace.
const MESSAGE_QUEUES: &str = "/dev/mqueue";

#[derive(Clone, Debug)]
pub(crate) struct Rootless {
    users: Ids,
    groups: Ids,
    /// False where a single group is mapped: the kernel then refuses supplementary groups.
    sets_groups: bool,
    /// True if the node has a cgroup in which it limits memory and processes.
    pub(crate) limits: bool,
    limits_cpu: bool,
    /// False if the node may create no cgroup at all.
    has_cgroups: bool,
}

impl Rootless {
    /// `None` with root's rights.
    pub(crate) fn detect() -> Option<Self> {
        if !network::isolation::is_rootless() {
            return None;
        }
        let limits = cgroup::check_delegated();
        if let Err(reason) = &limits {
            tracing::info!(reason, "containers run without limits");
        }
        let setgroups = host_file("/proc/self/setgroups");
        Some(Self {
            users: Ids::users(),
            groups: Ids::groups(),
            sets_groups: setgroups.trim() != "deny",
            limits: limits.is_ok(),
            limits_cpu: limits == Ok(true),
            has_cgroups: limits.is_ok() || cgroup::check_writable().is_ok(),
        })
    }

    pub(crate) fn unenforced_limits(&self) -> &'static [&'static str] {
        match (self.limits, self.limits_cpu) {
            (false, _) => &["cpu", "memory"],
            (true, false) => &["cpu"],
            (true, true) => &[],
        }
    }

    /// Fails if the container's user does not exist here, or a group that the pod asks for. Groups that the
    /// image lists for the user are left out: here they own no files.
    pub(crate) fn confine(&self, identity: &mut Identity, asked: &[i64]) -> Result<(), String> {
        if !self.users.contains(identity.uid) {
            return Err(missing("user", identity.uid, &self.users));
        }
        if !self.groups.contains(identity.gid) {
            return Err(missing("group", identity.gid, &self.groups));
        }
        let has =
            |group: u32| self.groups.contains(group) && (self.sets_groups || group == identity.gid);
        if let Some(group) = identity
            .groups
            .iter()
            .find(|group| asked.contains(&i64::from(**group)) && !has(**group))
        {
            return Err(missing("group", *group, &self.groups));
        }
        identity.groups.retain(|group| self.sets_groups && has(*group));
        Ok(())
    }

    /// Adapts an OCI runtime configuration for `program`, or for libcontainer.
    pub(crate) fn adapt(&self, config: &mut Value, host: HostNamespaces, program: Option<&Path>) {
        if let Some(linux) = config["linux"].as_object_mut() {
            // libcontainer does without a cgroup only if none is named.
            if !self.has_cgroups && program.is_none() {
                linux.remove("cgroupsPath");
            }
            match linux.get_mut("resources").and_then(Value::as_object_mut) {
                // The host's permissions decide on devices; no user may create one.
                Some(resources) if self.limits => {
                    resources
                        .retain(|name, _| name != "devices" && (name != "cpu" || self.limits_cpu));
                }
                _ => _ = linux.remove("resources"),
            }
        }
        // Pause processes have ids of nobody's, where there are any.
        for (kind, ids) in [("uid", &self.users), ("gid", &self.groups)] {
            let id = &mut config["process"]["user"][kind];
            let exists =
                id.as_u64().is_some_and(|id| u32::try_from(id).is_ok_and(|id| ids.contains(id)));
            if !exists {
                *id = json!(0);
            }
        }
        if let Some(mounts) = config["mounts"].as_array_mut().filter(|_| host.ipc) {
            // Not every host has it.
            mounts.retain(|mount| mount["type"] != "mqueue" || Path::new(MESSAGE_QUEUES).exists());
        }
        for mount in config["mounts"].as_array_mut().into_iter().flatten() {
            let shared = match mount["type"].as_str() {
                Some("devpts") if !self.groups.contains(TTY) => {
                    if let Some(options) = mount["options"].as_array_mut() {
                        options.retain(|option| option != &format!("gid={TTY}"));
                    }
                    false
                }
                Some("sysfs") => host.network,
                Some("proc") => host.pid,
                Some("mqueue") => host.ipc,
                _ => false,
            };
            if shared {
                mount["type"] = json!("bind");
                mount["source"] = mount["destination"].clone();
                if let Some(options) = mount["options"].as_array_mut() {
                    options.push(json!("rbind"));
                }
            }
        }
    }
}

/// The refusal of a user or a group that the node's user namespace lacks.
fn missing(kind: &str, id: u32, known: &Ids) -> String {
    let highest = known.highest();
    let cause = if highest > 0 && id > highest {
        format!(
            "the subordinate ids give containers the ids up to {highest}; choose a lower one in the securityContext, \
             or widen your ranges in /etc/subuid and /etc/subgid and restart the cluster"
        )
    } else {
        "it needs newuidmap, newgidmap and ids in /etc/subuid and /etc/subgid; `coracle doctor` prints the commands"
            .to_owned()
    };
    format!("{kind} {id} is not available in rootless mode: {cause}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// User, group and supplementary groups.
    type User<'a> = (u32, u32, &'a [u32]);
    /// The groups that are left, or the beginning of the error.
    type Expected<'a> = Result<&'a [u32], &'a str>;

    fn rootless(map: &str, sets_groups: bool) -> Rootless {
        let ids = Ids::parse(map);
        Rootless {
            users: ids.clone(),
            groups: ids,
            sets_groups,
            limits: false,
            limits_cpu: false,
            has_cgroups: false,
        }
    }

    #[test]
    fn an_id_past_the_range_is_told_from_a_missing_range() {
        let (alone, with_range) = (Ids::parse("0 1000 1"), Ids::parse("0 1000 1\n1 200000 65536"));
        assert!(missing("user", 100_000, &alone).contains("needs newuidmap"));
        assert!(missing("user", 100_000, &with_range).contains("up to 65536"));
    }

    #[test]
    fn a_container_has_the_ids_that_are_mapped() {
        let (single, many) =
            (rootless("0 1000 1", false), rootless("0 1000 1\n1 100000 65536", true));
        let rows: [(&Rootless, User<'_>, &[i64], Expected<'_>); 8] = [
            (&single, (0, 0, &[0]), &[], Ok(&[])),
            // From the image's /etc/group.
            (&single, (0, 0, &[0, 10]), &[], Ok(&[])),
            (&single, (0, 0, &[0, 10]), &[10], Err("group 10 ")),
            (&single, (33, 0, &[0]), &[], Err("user 33 ")),
            (&single, (0, 33, &[33]), &[], Err("group 33 ")),
            (&many, (33, 33, &[10, 33]), &[10], Ok(&[10, 33])),
            (&many, (0, 0, &[0, 70000]), &[], Ok(&[0])),
            (&many, (70000, 0, &[0]), &[], Err("user 70000 ")),
        ];
        for (node, (uid, gid, groups), asked, expected) in rows {
            let mut identity = Identity { uid, gid, groups: groups.to_vec(), home: "/".into() };
            let result = node.confine(&mut identity, asked);
            match expected {
                Ok(groups) => assert_eq!((result, &*identity.groups), (Ok(()), groups)),
                Err(start) => assert!(result.is_err_and(|text| text.starts_with(start)), "{start}"),
            }
        }
    }

    #[test]
    fn file_systems_of_the_host_are_bound() {
        let mut config = json!({
            "process": { "user": { "uid": 65535, "gid": 0 } },
            "mounts": [
                { "destination": "/proc", "type": "proc", "source": "proc", "options": [] },
                { "destination": "/sys", "type": "sysfs", "source": "sysfs", "options": ["ro"] },
                { "destination": "/dev/pts", "type": "devpts", "options": ["mode=0620", "gid=5"] },
            ],
            "linux": { "cgroupsPath": "/pod/container", "resources": { "memory": { "limit": 1 } } },
        });
        let host = HostNamespaces { network: true, ..HostNamespaces::default() };
        rootless("0 1000 1", false).adapt(&mut config, host, None);
        let expected = json!({
            "process": { "user": { "uid": 0, "gid": 0 } },
            "mounts": [
                { "destination": "/proc", "type": "proc", "source": "proc", "options": [] },
                { "destination": "/sys", "type": "bind", "source": "/sys", "options": ["ro", "rbind"] },
                { "destination": "/dev/pts", "type": "devpts", "options": ["mode=0620"] },
            ],
            "linux": {},
        });
        assert_eq!(config, expected);
    }
}
