//! OCI runtime configurations (`config.json`) of containers and pause processes. Pure functions.

use std::path::Path;

use base::order::Order;
use serde_json::{Value, json};

use super::capability::{self, Capabilities};
use super::device::Devices;
use super::host_namespaces::HostNamespaces;
use super::user::Identity;
use runtime_contract::{MASKED_PATHS, Mount, READONLY_PATHS, Resources};

/// The namespaces that a container joins.
#[derive(Clone, Debug)]
pub(crate) struct PodNamespaces {
    pub pause: i32,
    pub host: HostNamespaces,
    pub shares_pids: bool,
    /// A process whose PID namespace is joined instead.
    pub pid_target: Option<i32>,
}

pub(crate) struct ContainerSpec<'a> {
    pub rootfs: &'a Path,
    pub readonly_rootfs: bool,
    pub args: Vec<String>,
    pub env: Vec<String>,
    pub cwd: &'a str,
    pub identity: &'a Identity,
    pub capabilities: &'a Capabilities,
    pub privileged: bool,
    pub no_new_privs: bool,
    pub unmasked_proc: bool,
    pub namespaces: PodNamespaces,
    /// The pod's `/dev/shm` on the host.
    pub shm: &'a Path,
    /// Files of the pod with their paths in the container; the pod's mounts take precedence.
    pub etc: &'a [(&'a str, &'a Path)],
    pub mounts: &'a [Mount],
    pub resources: &'a Resources,
    pub cgroup: &'a str,
    pub unified: bool,
    /// Names of the cgroup v1 hierarchies below `/sys/fs/cgroup`; empty on v2.
    pub hierarchies: &'a [String],
    /// True if a memory limit can include swap.
    pub counts_swap: bool,
    pub devices: &'a Devices,
}

pub(crate) struct PauseSpec<'a> {
    pub rootfs: &'a Path,
    pub hostname: &'a str,
    /// File of the pod's network namespace; `None` is the host's.
    pub netns: Option<&'a Path>,
    pub host_ipc: bool,
    pub host_pid: bool,
    pub sysctls: &'a std::collections::BTreeMap<String, String>,
    pub cgroup: &'a str,
}

/// Annotation of `config.json`: the capabilities of the container as a hexadecimal mask, as in
/// `/proc/<pid>/status`. The shim applies them, since libcontainer would drop CAP_SYS_ADMIN before the
/// seccomp filter is installed. `process.capabilities` is left out, so libcontainer drops none.
pub(crate) const CAPABILITIES_ANNOTATION: &str = "dev.coracle.capabilities";

impl ContainerSpec<'_> {
    pub(crate) fn to_json(&self) -> Value {
        let (masked, readonly) = match self.privileged || self.unmasked_proc {
            true => (json!([]), json!([])),
            false => (json!(MASKED_PATHS), json!(self.readonly_paths())),
        };
        let mut resources = resources(self.resources, self.counts_swap);
        if self.unified {
            // Out of memory, all processes of the container are killed, as with kubelet's default
            // `singleProcessOOMKill: false`. v1 does not support it.
            resources["unified"] = json!({ "memory.oom.group": "1" });
            if let Some(bytes) = self.resources.swap_bytes.filter(|_| self.counts_swap) {
                resources["unified"]["memory.swap.max"] = json!(bytes.to_string());
            }
        }
        let others = json!({ "allow": self.privileged, "access": "rwm" });
        resources["devices"] = [others].into_iter().chain(self.devices.rules.clone()).collect();
        json!({
            "ociVersion": "1.1.0",
            "root": { "path": self.rootfs, "readonly": self.readonly_rootfs },
            "process": {
                "terminal": false,
                "user": {
                    "uid": self.identity.uid,
                    "gid": self.identity.gid,
                    "additionalGids": self.identity.groups,
                },
                "args": self.args,
                "env": self.env,
                "cwd": self.cwd,
                "noNewPrivileges": self.no_new_privs,
            },
            "annotations": { CAPABILITIES_ANNOTATION: capability::mask(self.capabilities) },
            "mounts": self.mounts(),
            "linux": {
                "namespaces": self.namespaces(),
                "resources": resources,
                "cgroupsPath": self.cgroup,
                "devices": self.devices.nodes,
                "maskedPaths": masked,
                "readonlyPaths": readonly,
            },
        })
    }

    /// With v1's hierarchies, whatever is mounted there: a container that can write to them could lift its
    /// own limits.
    fn readonly_paths(&self) -> Vec<String> {
        let hierarchies = self.hierarchies.iter().map(|name| format!("/sys/fs/cgroup/{name}"));
        READONLY_PATHS.iter().map(ToString::to_string).chain(hierarchies).collect()
    }

    fn namespaces(&self) -> Vec<Value> {
        let pod = &self.namespaces;
        let of_pause = |kind: &str, file: &str| json!({ "type": kind, "path": format!("/proc/{}/ns/{file}", pod.pause) });
        let mut namespaces = vec![json!({ "type": "mount" }), of_pause("uts", "uts")];
        if !pod.host.network {
            namespaces.push(of_pause("network", "net"));
        }
        if !pod.host.ipc {
            namespaces.push(of_pause("ipc", "ipc"));
        }
        if let Some(pid) = pod.pid_target.filter(|_| !pod.host.pid) {
            namespaces.push(json!({ "type": "pid", "path": format!("/proc/{pid}/ns/pid") }));
        } else if pod.shares_pids {
            namespaces.push(of_pause("pid", "pid"));
        } else if !pod.host.pid {
            namespaces.push(json!({ "type": "pid" }));
        }
        // As in containerd, a privileged container sees the host's cgroups.
        if self.unified && !self.privileged {
            namespaces.push(json!({ "type": "cgroup" }));
        }
        namespaces
    }

    fn mounts(&self) -> Vec<Value> {
        let access = if self.privileged { "rw" } else { "ro" };
        let mut mounts = vec![
            mount("/proc", "proc", "proc", &["nosuid", "noexec", "nodev"]),
            device_tmpfs(),
            mount(
                "/dev/pts",
                "devpts",
                "devpts",
                &["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"],
            ),
            mount("/dev/mqueue", "mqueue", "mqueue", &["nosuid", "noexec", "nodev"]),
            mount("/sys", "sysfs", "sysfs", &["nosuid", "noexec", "nodev", access]),
            mount(
                "/sys/fs/cgroup",
                "cgroup",
                "cgroup",
                &["nosuid", "noexec", "nodev", "relatime", access],
            ),
            volume(&Mount::bind(self.shm, "/dev/shm")),
        ];
        // A mount of the pod replaces the default at the same path; `/dev` it only covers.
        let replaced = |at: &Value| {
            let path = at["destination"].as_str().map(Path::new);
            self.mounts.iter().any(|own| Some(own.container_path.as_path()) == path)
        };
        mounts.retain(|mount| mount["destination"] == "/dev" || !replaced(mount));
        // As in containerd, these are read-only if the root file system is, and lie on top of a volume
        // at `/etc`.
        let mut own: Vec<Mount> = self.mounts.to_vec();
        for (at, file) in self.etc {
            if !own.iter().any(|mount| mount.container_path == Path::new(at)) {
                own.push(Mount { readonly: self.readonly_rootfs, ..Mount::bind(*file, *at) });
            }
        }
        // Outer mounts first: they would hide the inner ones.
        own.order_by_key(|mount| mount.container_path.components().count());
        mounts.extend(own.iter().map(volume));
        mounts
    }
}

impl PauseSpec<'_> {
    pub(crate) fn to_json(&self) -> Value {
        let mut namespaces = vec![json!({ "type": "mount" }), json!({ "type": "uts" })];
        if let Some(netns) = self.netns {
            namespaces.push(json!({ "type": "network", "path": netns }));
        }
        if !self.host_ipc {
            namespaces.push(json!({ "type": "ipc" }));
        }
        if !self.host_pid {
            namespaces.push(json!({ "type": "pid" }));
        }
        json!({
            "ociVersion": "1.1.0",
            "hostname": self.hostname,
            "root": { "path": self.rootfs, "readonly": true },
            "process": {
                "terminal": false,
                "user": { "uid": 65535, "gid": 65535 },
                "args": ["/hello", "pause"],
                "env": ["PATH=/"],
                "cwd": "/",
                "noNewPrivileges": true,
            },
            "annotations": { CAPABILITIES_ANNOTATION: capability::mask(&Capabilities::new()) },
            "mounts": [
                mount("/proc", "proc", "proc", &["nosuid", "noexec", "nodev"]),
                device_tmpfs(),
            ],
            "linux": {
                "namespaces": namespaces,
                "sysctl": self.sysctls,
                "resources": {
                    "devices": [{ "allow": false, "access": "rwm" }],
                    "cpu": { "shares": 2 },
                },
                "cgroupsPath": self.cgroup,
                "maskedPaths": MASKED_PATHS,
                "readonlyPaths": READONLY_PATHS,
            },
        })
    }
}

fn resources(wanted: &Resources, counts_swap: bool) -> Value {
    let mut resources = json!({});
    let mut cpu = json!({});
    if let Some(shares) = wanted.cpu_shares {
        cpu["shares"] = json!(shares);
    }
    if let Some(quota) = wanted.cpu_quota {
        cpu["quota"] = json!(quota);
        cpu["period"] = json!(wanted.cpu_period.unwrap_or(100_000));
    }
    if cpu != json!({}) {
        resources["cpu"] = cpu;
    }
    if let Some(limit) = wanted.memory_limit_bytes {
        resources["memory"] = json!({ "limit": limit });
        if counts_swap {
            // Memory and swap together: no swap beyond the limit.
            resources["memory"]["swap"] = json!(limit);
        }
    }
    if let Some(limit) = wanted.pids_limit {
        resources["pids"] = json!({ "limit": limit });
    }
    resources
}

fn device_tmpfs() -> Value {
    mount("/dev", "tmpfs", "tmpfs", &["nosuid", "strictatime", "mode=755", "size=65536k"])
}

fn mount(destination: &str, kind: &str, source: &str, options: &[&str]) -> Value {
    json!({ "destination": destination, "type": kind, "source": source, "options": options })
}

fn volume(own: &Mount) -> Value {
    let access = if own.readonly { "ro" } else { "rw" };
    let mut options = vec!["rbind", super::launch::option(own.propagation), access];
    options.extend(own.recursive_readonly.then_some("rro"));
    options.extend(own.options.iter().map(String::as_str));
    mount(&own.container_path.to_string_lossy(), "bind", &own.host_path.to_string_lossy(), &options)
}

/// The environment: the image's, then the pod's. Later values replace earlier ones.
pub(crate) fn environment(
    image: &[String],
    hostname: &str,
    home: &str,
    tty: bool,
    own: &[(String, String)],
) -> Vec<String> {
    const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    let mut env: Vec<(String, String)> = vec![("PATH".to_owned(), PATH.to_owned())];
    let mut set = |name: &str, value: &str| {
        match env.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => value.clone_into(old),
            None => env.push((name.to_owned(), value.to_owned())),
        };
    };
    if tty {
        set("TERM", "xterm");
    }
    set("HOSTNAME", hostname);
    set("HOME", home);
    for pair in image {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        set(name, value);
    }
    for (name, value) in own {
        set(name, value);
    }
    // As in runc. libcontainer would ask the C library for it, which opens files and loads code of the
    // image while the process has all capabilities.
    if let Some((_, value)) =
        env.iter_mut().find(|(name, value)| name == "HOME" && value.is_empty())
    {
        home.clone_into(value);
    }
    env.into_iter().map(|(name, value)| format!("{name}={value}")).collect()
}

/// The command line: the pod's `command` replaces the image's entrypoint and cmd, the pod's `args`
/// replace the cmd alone.
pub(crate) fn command_line(
    entrypoint: &[String],
    cmd: &[String],
    command: &[String],
    args: &[String],
) -> Vec<String> {
    let (program, rest) = match (command.is_empty(), args.is_empty()) {
        (false, _) => (command, args),
        (true, false) => (entrypoint, args),
        (true, true) => (entrypoint, cmd),
    };
    program.iter().chain(rest).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(words: &[&str]) -> Vec<String> {
        words.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn command_lines_follow_the_table_of_the_documentation() {
        let (entrypoint, cmd) = (strings(&["ep"]), strings(&["cmd"]));
        for (command, args, expected) in [
            (vec![], vec![], vec!["ep", "cmd"]),
            (vec!["c"], vec![], vec!["c"]),
            (vec![], vec!["a"], vec!["ep", "a"]),
            (vec!["c"], vec!["a"], vec!["c", "a"]),
        ] {
            let line = command_line(&entrypoint, &cmd, &strings(&command), &strings(&args));
            assert_eq!(line, strings(&expected), "{command:?} {args:?}");
        }
    }

    #[test]
    fn the_pods_environment_wins() {
        let own = [("A".to_owned(), "2".to_owned()), ("B".to_owned(), "x=y".to_owned())];
        let env = environment(&strings(&["PATH=/bin", "A=1"]), "pod", "/root", false, &own);
        assert_eq!(env, ["PATH=/bin", "HOSTNAME=pod", "HOME=/root", "A=2", "B=x=y"]);
    }

    #[test]
    fn home_is_never_empty() {
        let env = environment(&strings(&["HOME="]), "pod", "/root", false, &[]);
        assert_eq!(env[2], "HOME=/root");
    }

    fn spec(privileged: bool, host: bool, mounts: &[Mount]) -> Value {
        spec_on(false, privileged, host, mounts)
    }

    fn spec_on(unified: bool, privileged: bool, host: bool, mounts: &[Mount]) -> Value {
        let resources = Resources {
            memory_limit_bytes: Some(1 << 20),
            cpu_quota: Some(50_000),
            ..Resources::default()
        };
        let identity = Identity { uid: 7, gid: 8, groups: vec![9], home: "/".into() };
        ContainerSpec {
            rootfs: Path::new("/r"),
            readonly_rootfs: true,
            args: strings(&["/hello"]),
            env: vec![],
            cwd: "/",
            identity: &identity,
            capabilities: &["KILL"].into_iter().collect(),
            privileged,
            no_new_privs: true,
            namespaces: PodNamespaces {
                pause: 42,
                host: HostNamespaces { network: host, ipc: host, pid: host },
                pid_target: None,
                shares_pids: false,
            },
            shm: Path::new("/s"),
            etc: &[("/etc/resolv.conf", Path::new("/resolv"))],
            mounts,
            resources: &resources,
            cgroup: "/c",
            unified,
            hierarchies: &["memory".to_owned()],
            counts_swap: true,
            devices: &Devices::default(),
            unmasked_proc: false,
        }
        .to_json()
    }

    #[test]
    fn a_container_joins_the_pod_or_the_host() {
        let kinds = |spec: &Value| -> Vec<String> {
            let namespaces = spec["linux"]["namespaces"].as_array().expect("a list").clone();
            namespaces.iter().map(|ns| format!("{} {}", ns["type"], ns["path"])).collect()
        };
        assert_eq!(
            kinds(&spec(false, false, &[])),
            [
                "\"mount\" null",
                "\"uts\" \"/proc/42/ns/uts\"",
                "\"network\" \"/proc/42/ns/net\"",
                "\"ipc\" \"/proc/42/ns/ipc\"",
                "\"pid\" null",
            ]
        );
        assert_eq!(
            kinds(&spec(false, true, &[])),
            ["\"mount\" null", "\"uts\" \"/proc/42/ns/uts\""]
        );
    }

    #[test]
    fn limits_users_and_privilege_are_set() {
        let plain = spec(false, false, &[]);
        assert_eq!(plain["linux"]["resources"]["memory"]["limit"], 1 << 20);
        assert_eq!(plain["linux"]["resources"]["cpu"]["period"], 100_000);
        assert_eq!(plain["process"]["user"]["uid"], 7);
        assert_eq!(plain["annotations"][CAPABILITIES_ANNOTATION], "0000000000000020");
        assert_eq!(plain["process"]["capabilities"], Value::Null);
        assert_eq!(plain["linux"]["maskedPaths"].as_array().map(Vec::len), Some(12));
        let readonly = plain["linux"]["readonlyPaths"].as_array().expect("a list");
        assert!(readonly.contains(&json!("/sys/fs/cgroup/memory")));
        let privileged = spec(true, false, &[]);
        assert_eq!(privileged["linux"]["maskedPaths"], json!([]));
        assert_eq!(privileged["linux"]["resources"]["devices"][0]["allow"], true);
    }

    /// Few machines that run tests have the directory, so the specification is checked.
    #[test]
    fn the_counters_of_power_are_masked() {
        let plain = spec(false, false, &[]);
        let masked = plain["linux"]["maskedPaths"].as_array().expect("a list");
        assert!(masked.contains(&json!("/sys/devices/virtual/powercap")));
    }

    #[test]
    fn on_cgroup_v2_a_container_has_its_own_view_and_is_killed_as_a_whole() {
        let cgroup_namespaces = |spec: &Value| {
            let namespaces = spec["linux"]["namespaces"].as_array().expect("a list");
            namespaces.iter().filter(|namespace| namespace["type"] == "cgroup").count()
        };
        let plain = spec_on(true, false, false, &[]);
        assert_eq!(plain["linux"]["resources"]["unified"], json!({ "memory.oom.group": "1" }));
        assert_eq!(cgroup_namespaces(&plain), 1);
        assert_eq!(cgroup_namespaces(&spec_on(true, true, false, &[])), 0);
        let legacy = spec_on(false, false, false, &[]);
        assert_eq!(legacy["linux"]["resources"]["unified"], Value::Null);
    }

    #[test]
    fn own_mounts_replace_the_defaults_and_come_outer_first() {
        let own = |path: &str| Mount { readonly: true, ..Mount::bind("/h", path) };
        let spec = spec(false, false, &[own("/a/b"), own("/a"), own("/etc/resolv.conf")]);
        let mounts = spec["mounts"].as_array().expect("a list");
        let at: Vec<&str> = mounts.iter().filter_map(|m| m["destination"].as_str()).collect();
        assert_eq!(at.iter().filter(|path| **path == "/etc/resolv.conf").count(), 1);
        let position = |path| at.iter().position(|other| *other == path);
        assert!(position("/a") < position("/a/b"));
        assert_eq!(mounts.last().expect("some")["options"][2], "ro");
    }
}
