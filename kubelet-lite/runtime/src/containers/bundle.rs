//! The bundle of a container: its root file system and its configuration. Blocking.

use std::path::{Path, PathBuf};
use std::sync::Once;

use super::capability::{self, Capabilities};
use super::create::{CREATE, remove_files};
use super::device::Devices;
use super::directory::{ContainerDirectory, ContainerRecord, SandboxDirectory, SandboxRecord};
use super::host_namespaces::HostNamespaces;
use super::launch::Launch;
use super::rootfs::{self, MountError};
use super::rootless::Rootless;
use super::spec::{ContainerSpec, PodNamespaces, command_line, environment};
use super::state::failed;
use super::user::{Accounts, UserRequest};
use super::{app_armor, cgroup, hooks, mount_targets, pod_users, seccomp, signal, volume};
use crate::image::{ImageConfig, ImageRecord, Store};
use runtime_contract::host::disk;
use runtime_contract::{ContainerConfig, Error, Mount};

/// Everything that creating a container needs, for a blocking thread.
pub(super) struct Creation {
    pub store: Store,
    pub image: ImageRecord,
    pub config: ContainerConfig,
    pub pod: SandboxRecord,
    pub pause: i32,
    pub available: Capabilities,
    pub rootless: Option<Rootless>,
    pub directory: ContainerDirectory,
    pub sandbox: SandboxDirectory,
    pub record: ContainerRecord,
}

impl Creation {
    /// Leaves nothing behind when it fails.
    pub(super) fn run(mut self) -> Result<ContainerRecord, Error> {
        match self.create() {
            Ok(()) => Ok(self.record),
            Err(error) => {
                if let Err(error) = remove_files(&self.directory, &self.store, &self.record.id) {
                    tracing::warn!(%error, "files of a container that was not created stay");
                }
                Err(error)
            }
        }
    }

    fn create(&mut self) -> Result<(), Error> {
        let image_config = self.store.config(&self.image).map_err(failed(CREATE))?;
        self.record.stop_signal = stop_signal(&self.config.stop_signal, &image_config.stop_signal);
        std::fs::create_dir_all(self.directory.path()).map_err(self.unwritten())?;
        self.directory.save(&self.record).map_err(self.unwritten())?;
        let layers = self.store.acquire(&self.image, &self.record.id).map_err(failed(CREATE))?;
        self.mount_rootfs(&layers)?;
        let spec = self.spec(&image_config)?;
        self.record.copied_bytes = disk::usage(&self.directory.volumes());
        if self.record.copied_bytes > 0 {
            self.directory.save(&self.record).map_err(self.unwritten())?;
        }
        self.directory.save_config(&spec).map_err(self.unwritten())
    }

    fn unwritten(&self) -> impl Fn(std::io::Error) -> Error {
        move |error| failed(CREATE)(format!("{}: {error}", self.directory.path().display()))
    }

    /// The host's id of the container's root, in a user namespace.
    fn owner(&self) -> Option<u32> {
        self.pod.users.map(|ids| ids.first)
    }

    /// As runc does, also in a volume and behind a link that leads nowhere yet.
    fn create_working_directory(
        &self,
        path: &str,
        mounts: &serde_json::Value,
    ) -> Result<(), Error> {
        let named =
            |reason: String| failed(CREATE)(format!("working directory {path:?}: {reason}"));
        let rootfs = self.directory.rootfs();
        let place = mount_targets::writable_place(&rootfs, mounts, Path::new(path));
        let Some((root, below)) = place.map_err(|refusal| named(refusal.to_string()))? else {
            return Ok(());
        };
        // The pod's volumes are seen through a mount that maps their ids.
        let owner = self.owner().filter(|_| root.starts_with(self.directory.path()));
        rootfs::create_directory(&root, &below, owner).map_err(|error| named(error.to_string()))
    }

    fn mount_rootfs(&self, layers: &[PathBuf]) -> Result<(), Error> {
        if let Some(ids) = self.pod.users {
            let namespace = self.sandbox.user_namespace();
            return pod_users::mount_rootfs(ids, &namespace, &self.directory, layers)
                .map_err(failed(CREATE));
        }
        match rootfs::mount_overlay(&self.directory, layers) {
            Ok(()) => Ok(()),
            Err(MountError::OverlayRefused(errno)) => {
                static LOGGED: Once = Once::new();
                LOGGED.call_once(|| tracing::warn!(%errno, "no overlayfs: the image is copied for each container"));
                let target = self.directory.rootfs();
                self.store.copy_tree(&self.image, &target).map_err(failed(CREATE))
            }
            Err(error) => Err(failed(CREATE)(error)),
        }
    }

    fn spec(&self, image: &ImageConfig) -> Result<serde_json::Value, Error> {
        let (config, security) = (&self.config, &self.config.security);
        let rootfs = self.directory.rootfs();
        let request = UserRequest {
            image_user: &image.user,
            run_as_user: security.run_as_user,
            run_as_group: security.run_as_group,
            supplemental_groups: &security.supplemental_groups,
            strict_groups: security.strict_groups,
        };
        let mut identity = Accounts::read(&rootfs).resolve(&request).map_err(failed(CREATE))?;
        if security.run_as_non_root && identity.uid == 0 {
            return Err(failed(CREATE)("container has runAsNonRoot and image will run as root"));
        }
        if let Some(rootless) = &self.rootless {
            rootless
                .confine(&mut identity, &security.supplemental_groups)
                .map_err(failed(CREATE))?;
        }
        if self.pod.users.is_some() {
            pod_users::check(&identity).map_err(failed(CREATE))?;
        }
        let args = command_line(&image.entrypoint, &image.cmd, &config.command, &config.args);
        if args.is_empty() {
            return Err(failed(CREATE)("no command specified"));
        }
        let capabilities = capability::granted(
            security.privileged,
            &security.add_capabilities,
            &security.drop_capabilities,
            &self.available,
        )
        .map_err(failed(CREATE))?;
        let creates_nodes = self.rootless.is_none() && self.pod.users.is_none();
        let devices = Devices::of(config, creates_nodes).map_err(failed(CREATE))?;
        let volumes =
            volume::prepare(&self.directory, image.volumes.keys(), &config.mounts, self.owner())
                .map_err(failed(CREATE))?;
        let mounts: Vec<Mount> =
            config.mounts.iter().chain(&devices.mounts).cloned().chain(volumes).collect();
        let cwd = [config.working_dir.as_str(), image.working_dir.as_str(), "/"];
        let cwd = cwd.into_iter().find(|cwd| !cwd.is_empty()).unwrap_or("/");
        let (shm, resolv_conf) = (self.sandbox.shm(), self.sandbox.resolv_conf());
        let hostname = self.sandbox.hostname();
        let spec = ContainerSpec {
            rootfs: &rootfs,
            readonly_rootfs: security.readonly_rootfs,
            env: environment(
                &image.env,
                &self.pod.hostname,
                &identity.home,
                config.tty,
                &config.env,
            ),
            args,
            cwd,
            identity: &identity,
            capabilities: &capabilities,
            privileged: security.privileged,
            no_new_privs: security.no_new_privs,
            unmasked_proc: security.unmasked_proc,
            namespaces: PodNamespaces {
                pause: self.pause,
                host: HostNamespaces::of(&self.pod),
                shares_pids: self.pod.shares_pids,
                pid_target: self.record.pid_target,
            },
            shm: match self.pod.host_ipc {
                true => Path::new("/dev/shm"),
                false => &shm,
            },
            etc: &[("/etc/resolv.conf", &resolv_conf), ("/etc/hostname", &hostname)],
            mounts: &mounts,
            resources: &config.resources,
            cgroup: &self.record.cgroup,
            unified: cgroup::is_unified(),
            hierarchies: &cgroup::hierarchy_names(),
            counts_swap: cgroup::counts_swap(&self.pod.cgroup),
            devices: &devices,
        };
        let mut config = spec.to_json();
        mount_targets::settle(&rootfs, &mut config["mounts"]).map_err(|(target, refusal)| {
            failed(CREATE)(format!("mount at {target:?}: {refusal}"))
        })?;
        self.create_working_directory(cwd, &config["mounts"])?;
        hooks::add(&mut config, &self.config.hooks);
        self.limit_huge_pages(&mut config);
        if let Some(rootless) = &self.rootless {
            rootless.adapt(&mut config, HostNamespaces::of(&self.pod), self.pod.program.as_deref());
        }
        if !security.privileged {
            self.confine(&mut config, &capabilities)?;
        }
        for (key, value) in &self.config.annotations {
            if config["annotations"].get(key).is_none() {
                config["annotations"][key] = value.as_str().into();
            }
        }
        config["process"]["terminal"] = (self.config.tty && self.pod.program.is_some()).into();
        let launch = Launch::plan(&mut config, &self.pod, &self.sandbox, &capabilities);
        launch.save(self.directory.path()).map_err(self.unwritten())?;
        if self.pod.program.is_none() {
            cgroup::bind_hierarchies(&mut config, &self.record.cgroup).map_err(failed(CREATE))?;
        }
        Ok(config)
    }

    fn limit_huge_pages(&self, config: &mut serde_json::Value) {
        let limits: Vec<_> = (self.config.resources.huge_page_limits.iter())
            .filter(|(size, _)| cgroup::huge_pages::are_limited(&self.pod.cgroup, size))
            .map(|(size, bytes)| serde_json::json!({"pageSize": size, "limit": bytes}))
            .collect();
        if !limits.is_empty() {
            config["linux"]["resources"]["hugepageLimits"] = limits.into();
        }
    }

    /// Adds the AppArmor and seccomp profiles.
    fn confine(
        &self,
        config: &mut serde_json::Value,
        capabilities: &Capabilities,
    ) -> Result<(), Error> {
        let security = &self.config.security;
        let profile = match &security.app_armor {
            Some(profile) => app_armor::resolve(profile).map_err(failed(CREATE))?,
            // Only root loads profiles.
            None if self.rootless.is_some() => None,
            None => app_armor::implied(&app_armor::Grants {
                capabilities,
                has_host_pids: self.pod.host_pid,
                has_unmasked_proc: security.unmasked_proc,
                mounts: &self.config.mounts,
            }),
        };
        if let Some(name) = profile {
            config["process"]["apparmorProfile"] = name.into();
        }
        match seccomp::load(&security.seccomp, capabilities).map_err(failed(CREATE))? {
            Some(profile) if self.pod.program.is_some() => {
                config["linux"]["seccomp"] = profile.to_oci()
            }
            Some(profile) => {
                let filter = profile.compile().map_err(failed(CREATE))?;
                self.directory.save_seccomp(&filter).map_err(self.unwritten())?;
            }
            None => {}
        }
        Ok(())
    }
}

/// The pod's stop signal, else the image's. One that is unknown must not keep the image from running.
fn stop_signal(of_pod: &str, of_image: &str) -> i32 {
    let requested = [of_pod, of_image].into_iter().find(|signal| !signal.is_empty());
    let number = requested.and_then(signal::number);
    if let (Some(signal), None) = (requested, number) {
        tracing::warn!(signal, "unknown stop signal: the container is stopped with SIGTERM");
    }
    number.unwrap_or(nix::libc::SIGTERM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pods_stop_signal_comes_first_and_an_unknown_one_is_sigterm() {
        for (of_pod, of_image, expected) in [
            ("", "", 15),
            ("", "SIGRTMIN+3", 37),
            ("SIGUSR1", "SIGQUIT", 10),
            ("", "SIGNOTHING", 15),
        ] {
            assert_eq!(stop_signal(of_pod, of_image), expected, "{of_pod:?} {of_image:?}");
        }
    }
}
