//! Configurations of sandboxes and containers in CRI's terms. Pure.

use std::path::Path;

use network::{HostPort, Protocol};

use super::messages as m;
use runtime_contract::{
    AppArmorProfile, ContainerConfig, DnsConfig, Features, IdRange, Image, MASKED_PATHS, Mount,
    READONLY_PATHS, Resources, SandboxConfig, SeccompProfile, Security,
};

pub const NODE_LABEL: &str = "dev.coracle.node";
pub const UID_LABEL: &str = "io.kubernetes.pod.uid";
/// Annotations of a container: its image as the pod names it, and its log file.
pub const IMAGE: &str = "dev.coracle.image";
pub const LOG: &str = "dev.coracle.log";
pub const LOG_LIMITS: &str = "dev.coracle.log-limits";

/// The host's cgroups, as far as limits depend on them.
#[derive(Clone, Copy, Default)]
pub struct Cgroups {
    pub unified: bool,
    pub counts_swap: bool,
}

/// Without labels and annotations.
pub fn sandbox(
    config: &SandboxConfig,
    ports: &[HostPort],
    cgroup_parent: String,
) -> m::SandboxConfig {
    let DnsConfig { nameservers: servers, searches, options } = config.dns.clone();
    m::SandboxConfig {
        metadata: m::SandboxMetadata {
            name: config.name.clone(),
            uid: config.uid.clone(),
            namespace: config.namespace.clone(),
            attempt: config.attempt,
        },
        hostname: config.hostname.clone(),
        log_directory: text(&config.log_directory),
        dns: Some(m::Dns { servers, searches, options }),
        port_mappings: ports.iter().flat_map(port_mappings).collect(),
        linux: m::LinuxSandbox {
            cgroup_parent,
            security: m::SandboxSecurity {
                namespaces: namespaces(config),
                privileged: config.privileged,
                seccomp: profile(m::PROFILE_DEFAULT, ""),
            },
            sysctls: config
                .sysctls
                .iter()
                .map(|(name, value)| (name.replace('/', "."), value.clone()))
                .collect(),
            resources: resources(&config.resources, Cgroups::default()),
        },
        ..m::SandboxConfig::default()
    }
}

fn namespaces(config: &SandboxConfig) -> m::Namespaces {
    let mode = |of_host| if of_host { m::NAMESPACE_NODE } else { m::NAMESPACE_POD };
    let ids = config.users.map(|ids| m::IdMapping { host_id: ids.first, length: IdRange::LENGTH });
    let ids = Vec::from_iter(ids);
    m::Namespaces {
        network: mode(config.host_network),
        ipc: mode(config.host_ipc),
        pid: match config.host_pid || config.share_process_namespace {
            true => mode(config.host_pid),
            false => m::NAMESPACE_CONTAINER,
        },
        target_id: String::new(),
        users: Some(m::UserNamespace { mode: mode(ids.is_empty()), uids: ids.clone(), gids: ids }),
    }
}

fn port_mappings(port: &HostPort) -> impl Iterator<Item = m::PortMapping> {
    network::reach::host_ips(port).into_iter().map(|host_ip| m::PortMapping {
        protocol: match port.protocol {
            Protocol::Tcp => 0,
            Protocol::Udp => 1,
            Protocol::Sctp => 2,
        },
        container_port: port.container_port.into(),
        host_port: port.host_port.into(),
        host_ip,
    })
}

/// The first field of a container that the runtime would ignore.
pub fn unsupported(config: &ContainerConfig, features: Features) -> Option<&'static str> {
    let any = |has: fn(&Mount) -> bool| config.mounts.iter().any(has);
    [
        ("recursiveReadOnly", any(|mount| mount.recursive_readonly), features.recursive_readonly),
        ("bindMountOptions", any(|mount| !mount.options.is_empty()), features.mount_options),
        ("supplementalGroupsPolicy: Strict", config.security.strict_groups, features.strict_groups),
        ("lifecycle.stopSignal", !config.stop_signal.is_empty(), false),
    ]
    .into_iter()
    .find_map(|(field, is_asked, is_supported)| (is_asked && !is_supported).then_some(field))
}

pub fn container(
    mut config: ContainerConfig,
    image: Image,
    sandbox: &m::SandboxConfig,
    cgroups: Cgroups,
) -> m::ContainerConfig {
    let namespaces = &sandbox.linux.security.namespaces;
    let users = namespaces.users.clone().unwrap_or_default();
    config.annotations.insert(IMAGE.to_owned(), config.image.clone());
    config.annotations.insert(LOG.to_owned(), text(&config.log_path));
    let limits = serde_json::to_string(&config.log_limits).expect("numbers always encode");
    config.annotations.insert(LOG_LIMITS.to_owned(), limits);
    let log = config.log_path.strip_prefix(&sandbox.log_directory).unwrap_or(&config.log_path);
    let devices = config.devices.into_iter().map(|device| m::Device {
        container_path: text(&device.container_path),
        host_path: text(&device.host_path),
        permissions: device.permissions,
    });
    m::ContainerConfig {
        metadata: m::ContainerMetadata { name: config.name, attempt: config.attempt },
        image: m::ImageSpec { image: image.id.clone(), user_specified_image: config.image },
        command: config.command,
        args: config.args,
        working_dir: config.working_dir,
        envs: config.env.into_iter().map(|(key, value)| m::KeyValue { key, value }).collect(),
        mounts: config.mounts.into_iter().map(|one| mount(one, &users)).collect(),
        devices: devices.collect(),
        cdi_devices: config.cdi_devices,
        labels: config.labels,
        annotations: config.annotations,
        log_path: text(log),
        stdin: config.stdin,
        stdin_once: config.stdin_once,
        tty: config.tty,
        linux: m::LinuxContainer {
            resources: resources(&config.resources, cgroups),
            security: security(config.security, image, namespaces.clone()),
        },
    }
}

fn mount(mount: Mount, users: &m::UserNamespace) -> m::Mount {
    let image_sub_path = mount.image.as_ref().map(|image| image.sub_path.clone());
    m::Mount {
        image: mount.image.map(|image| m::ImageSpec {
            image: image.reference.clone(),
            user_specified_image: image.reference,
        }),
        image_sub_path: image_sub_path.unwrap_or_default(),
        container_path: text(&mount.container_path),
        host_path: text(&mount.host_path),
        readonly: mount.readonly,
        propagation: mount.propagation as i32,
        uid_mappings: users.uids.clone(),
        gid_mappings: users.gids.clone(),
        recursive_read_only: mount.recursive_readonly,
        mount_options: mount.options,
    }
}

fn security(own: Security, image: Image, namespaces: m::Namespaces) -> m::Security {
    let paths =
        |all: &[&str]| all.iter().filter(|_| !own.unmasked_proc).map(ToString::to_string).collect();
    // Runtimes refuse a group without a user, so the image's is named.
    let uid = own.run_as_user.or(image.uid);
    let name = image.username.filter(|_| uid.is_none());
    m::Security {
        masked_paths: paths(&MASKED_PATHS),
        readonly_paths: paths(&READONLY_PATHS),
        capabilities: m::Capabilities { add: own.add_capabilities, drop: own.drop_capabilities },
        privileged: own.privileged,
        namespaces,
        run_as_user: name.is_none().then_some(uid.unwrap_or(0)),
        run_as_username: name.unwrap_or_default(),
        run_as_group: own.run_as_group,
        supplemental_groups: own.supplemental_groups,
        strict_groups: own.strict_groups,
        readonly_rootfs: own.readonly_rootfs,
        no_new_privs: own.no_new_privs,
        seccomp: match own.seccomp {
            SeccompProfile::Unconfined => profile(m::PROFILE_UNCONFINED, ""),
            SeccompProfile::RuntimeDefault => profile(m::PROFILE_DEFAULT, ""),
            SeccompProfile::Localhost(path) => profile(m::PROFILE_LOCALHOST, &text(&path)),
        },
        apparmor: own.app_armor.map(|asked| match asked {
            AppArmorProfile::Unconfined => profile(m::PROFILE_UNCONFINED, ""),
            AppArmorProfile::RuntimeDefault => profile(m::PROFILE_DEFAULT, ""),
            AppArmorProfile::Localhost(name) => profile(m::PROFILE_LOCALHOST, &name),
        }),
    }
}

pub fn resources(wanted: &Resources, cgroups: Cgroups) -> m::Resources {
    let memory_limit = wanted.memory_limit_bytes.unwrap_or(0);
    let swap = wanted.swap_bytes.filter(|_| cgroups.counts_swap);
    let files = [("memory.oom.group", Some(1)), ("memory.swap.max", swap)];
    let files = files.into_iter().filter(|_| cgroups.unified);
    m::Resources {
        cpu_period: wanted.cpu_period.unwrap_or(0),
        cpu_quota: wanted.cpu_quota.unwrap_or(0),
        cpu_shares: wanted.cpu_shares.unwrap_or(0),
        oom_score_adj: wanted.oom_score_adj.unwrap_or(0).into(),
        memory_limit,
        hugepage_limits: (wanted.huge_page_limits.iter())
            .map(|(size, limit)| m::HugepageLimit { page_size: size.clone(), limit: *limit })
            .collect(),
        memory_swap_limit: if cgroups.counts_swap && !cgroups.unified { memory_limit } else { 0 },
        unified: files
            .filter_map(|(file, value)| Some((file.into(), value?.to_string())))
            .collect(),
    }
}

fn profile(kind: i32, name: &str) -> m::Profile {
    m::Profile { kind, localhost_ref: name.to_owned() }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_one_of_uid_and_user_name_is_sent() {
        for (run_as_user, uid, name, expected) in [
            (None, None, None, (Some(0), "")),
            (None, Some(7), None, (Some(7), "")),
            (None, None, Some("web"), (None, "web")),
            (Some(5), None, Some("web"), (Some(5), "")),
        ] {
            let image = Image { uid, username: name.map(str::to_owned), ..Image::default() };
            let sent = security(
                Security { run_as_user, ..Security::default() },
                image,
                Default::default(),
            );
            assert_eq!((sent.run_as_user, sent.run_as_username.as_str()), expected);
        }
    }

    #[test]
    fn volumes_have_the_ids_of_their_pod() {
        let pod = SandboxConfig { users: Some(IdRange { first: 1 << 20 }), ..Default::default() };
        let mounts = vec![Mount { recursive_readonly: true, ..Mount::default() }];
        let config = ContainerConfig { mounts, ..Default::default() };
        assert_eq!(unsupported(&config, Features::default()), Some("recursiveReadOnly"));
        let sent = container(
            config,
            Image::default(),
            &sandbox(&pod, &[], String::new()),
            Cgroups::default(),
        );
        assert_eq!(sent.mounts[0].gid_mappings[0].host_id, 1 << 20);
        assert_eq!(
            sent.linux.security.namespaces.users.map(|users| users.mode),
            Some(m::NAMESPACE_POD)
        );
    }
}
