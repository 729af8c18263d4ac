//! Pod sandboxes: namespaces, address, cgroup and shim.

use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::cgroup;
use super::client::{Listener, ShimClient, ShimError};
use super::directory::{SandboxDirectory, SandboxRecord, save};
use super::host_namespaces::HostNamespaces;
use super::launch::Launch;
use super::pause;
use super::pod::Pod;
use super::protocol::{Reply, Request, SHIM_VERSION, StartPause};
use super::rootfs;
use super::rootless::Rootless;
use super::shim_template::ShimTemplate;
use super::spec::PauseSpec;
use super::state::{Containers, blocking, failed, host_file, now, random_id};
use super::sysctl;
use runtime_contract::host::mounts;
use runtime_contract::{DnsConfig, Error, Sandbox, SandboxConfig};

pub(super) const CREATE: &str = "create pod sandbox";
const STOP: &str = "stop pod sandbox";
const REMOVE: &str = "remove pod sandbox";
/// `oom_score_adj` of pause processes, as kubelet sets it: killed last. Lowering it needs
/// CAP_SYS_RESOURCE, so it may have no effect.
const PAUSE_OOM_SCORE: i32 = -998;
/// Time between the stop signal and SIGKILL when the whole runtime shuts down.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(1);
const HOST_RESOLV_CONF: &str = "/etc/resolv.conf";

impl Containers {
    pub(crate) async fn run_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        let host = HostNamespaces {
            network: config.host_network,
            ipc: config.host_ipc,
            pid: config.host_pid,
        };
        sysctl::check(&config.sysctls, host, Path::new("/proc/sys")).map_err(failed(CREATE))?;
        if !self.has_cgroups() {
            cgroup::refuse_process_limit(
                &cgroup::pod_limits(&config),
                "this user has no delegated cgroup",
            )
            .map_err(failed(CREATE))?;
        }
        let id = random_id();
        let record = self.plan_sandbox(&id, &config)?;
        let pod = Arc::new(Pod::new(self.directory(&id), record.clone()));
        std::fs::create_dir_all(pod.directory.path())
            .and_then(|()| pod.directory.save(&record))
            .map_err(failed(CREATE))?;
        self.pods().insert(id.clone(), pod.clone());
        let _lifecycle = pod.lifecycle.lock().await;
        if let Err(error) = self.set_up(&pod, &config).await {
            if let Err(error) = self.tear_down(&pod).await.and(self.delete(&pod).await) {
                tracing::warn!(sandbox = id, %error, "a sandbox that failed to start is not removed");
            }
            return Err(error);
        }
        self.events.changed(&record.uid);
        let sandbox = pod.state().sandbox();
        Ok(sandbox)
    }

    /// The record, with the names of all resources that are going to be created.
    fn plan_sandbox(&self, id: &str, config: &SandboxConfig) -> Result<SandboxRecord, Error> {
        let program = self.config.handlers.program_for(config).map_err(failed(CREATE))?;
        let network = match config.host_network {
            true => None,
            false if self.config.cni.is_some() => self.plan_cni(id, config)?,
            false => Some(self.plan_built_in(id, config)?),
        };
        Ok(SandboxRecord {
            id: id.to_owned(),
            name: config.name.clone(),
            namespace: config.namespace.clone(),
            uid: config.uid.clone(),
            attempt: config.attempt,
            node: None,
            hostname: hostname(&config.hostname),
            created_at: now(),
            network,
            host_pid: config.host_pid,
            host_ipc: config.host_ipc,
            shares_pids: config.share_process_namespace && !config.host_pid,
            cgroup: format!("{}/{}", self.pods_cgroup.path(), cgroup_name(&config.uid, id)),
            dns: config.dns.clone(),
            users: config.users,
            program,
            handler: config.handler.clone(),
            shim_version: SHIM_VERSION,
            ready: false,
            stopped: false,
        })
    }

    /// Creates the network, the shim and the directory's content concurrently, then the pause
    /// process, which needs all three.
    async fn set_up(&self, pod: &Arc<Pod>, config: &SandboxConfig) -> Result<(), Error> {
        let record = pod.state().record.clone();
        let rootfs = self.pause_rootfs(&pod.directory).await?;
        let template = self.open_template().await?;
        self.enter_scope(&template, &pod.directory).await?;
        if let (Some(ids), Some(network)) = (record.users, &record.network) {
            let pause = rootfs.join(pause::PROGRAM);
            let (file, netns) = (pod.directory.user_namespace(), network.netns.clone());
            let create = move || {
                super::pod_users::create(ids, &pause, &file, &netns)
                    .map_err(failed("create user namespace"))
            };
            blocking(CREATE, create).await?;
        }
        let prepared = async {
            let (directory, record) = (pod.directory.clone(), record.clone());
            let sysctls = config.sysctls.clone();
            let (resources, rootless) = (cgroup::pod_limits(config), self.rootless.clone());
            let parent = self.has_cgroups().then(|| self.pods_cgroup.clone());
            blocking(CREATE, move || {
                if let Some(parent) = parent {
                    let provided = parent.provide();
                    provided.and_then(|()| cgroup::create(&record.cgroup, &resources)).map_err(
                        |error| failed(CREATE)(format!("cgroup {}: {error}", record.cgroup)),
                    )?;
                }
                prepare(&directory, &record, &rootfs, &sysctls, rootless.as_ref())
            })
            .await
        };
        let (shim, _, ()) = tokio::try_join!(
            self.spawn_shim(pod, template),
            self.attach(&record, config),
            prepared
        )?;
        let shim = Arc::new(shim);
        pod.update(|state| state.shim = Some(shim.clone()));
        super::cni::add(pod).await?;
        self.add_chain(pod, config).await?;
        // Plug-ins may have given the pod another address.
        let record = pod.state().record.clone();
        self.open_host_ports(&record).await?;
        let start =
            StartPause { bundle: pod.directory.pause(), oom_score_adj: Some(PAUSE_OOM_SCORE) };
        let reply = shim.call(Request::StartPause(start)).await;
        let Reply::Started { pid } = reply.map_err(failed(CREATE))? else {
            return Err(failed(CREATE)(ShimError::UnexpectedReply));
        };
        let record = pod.update(|state| {
            state.pause = Some(pid);
            state.record.ready = true;
            state.record.clone()
        });
        pod.directory.save(&record).map_err(failed(CREATE))
    }

    async fn attach(&self, record: &SandboxRecord, config: &SandboxConfig) -> Result<(), Error> {
        let Some(network) = record
            .network
            .as_ref()
            .filter(|network| network.cni.is_none() && network.chain.is_none())
        else {
            return Ok(());
        };
        let bridge = self.open_network().await?;
        let link = self.link(network, bridge);
        // Such pods may route for others, or hold a virtual address.
        let is_trusted = config.privileged || config.administers_network;
        blocking(CREATE, move || {
            network::attach_pod(link.clone()).map_err(failed(CREATE))?;
            if !is_trusted {
                network::check_sources(&link);
            }
            Ok(())
        })
        .await
    }

    /// Creates the bridge and the way out, unless that is done. Returns the bridge's index.
    pub async fn open_network(&self) -> Result<u32, Error> {
        self.bridge.get_or_try_init(|| self.make_bridge()).await.copied()
    }

    async fn make_bridge(&self) -> Result<u32, Error> {
        let index = network::ensure_bridge(&self.names, self.config.pod_cidr).await;
        let index = index.map_err(failed(CREATE))?;
        if network::node_netns::is_separate() {
            return Ok(index); // `network::egress` is the way out.
        }
        let nat = self.nat.clone();
        // Pods reach each other without these, so a failure is logged and the pod runs.
        let _ = base::task::spawn_blocking(move || {
            if let Err(error) = network::nat::enable_forwarding() {
                tracing::warn!(%error, "pods will not reach beyond this machine");
            }
            match nat.install() {
                Ok(network::nat::Masquerade::Installed) => {}
                Ok(network::nat::Masquerade::NoNft) => tracing::warn!(
                    "the kernel has no nf_tables: pods reach this machine and each other, not the internet"
                ),
                Err(error) => tracing::warn!(%error, "pods will not reach beyond this machine"),
            }
        })
        .await;
        Ok(index)
    }

    /// Root directory of a sandbox's pause process.
    async fn pause_rootfs(&self, sandbox: &SandboxDirectory) -> Result<PathBuf, Error> {
        let shared = self.pause_rootfs.get_or_try_init(|| async {
            let root = self.config.root.join("pause");
            blocking(CREATE, move || pause::write_rootfs(&root).map_err(failed(CREATE))).await
        });
        let (shared, sandbox) = (shared.await?.clone(), sandbox.clone());
        if !pause::is_noexec(&shared) {
            return Ok(shared);
        }
        blocking(CREATE, move || pause::mount_executable(shared, &sandbox).map_err(failed(CREATE)))
            .await
    }

    async fn open_template(&self) -> Result<Arc<ShimTemplate>, Error> {
        let template = self.shim_template.get_or_try_init(|| {
            let program = self.config.shim_exe.clone();
            blocking(CREATE, move || {
                ShimTemplate::open(&program)
                    .map(Arc::new)
                    .map_err(|error| failed(CREATE)(format!("open {}: {error}", program.display())))
            })
        });
        template.await.cloned()
    }

    /// Under systemd the template comes first: it makes the scope exist in which the pod's cgroup lies.
    async fn enter_scope(
        &self,
        template: &Arc<ShimTemplate>,
        sandbox: &SandboxDirectory,
    ) -> Result<(), Error> {
        let Some(scope) = self.scope.clone() else { return Ok(()) };
        let (template, sandbox) = (template.clone(), sandbox.clone());
        let (root, group) = (self.config.root.clone(), self.pods_cgroup.clone());
        let services = self.config.services.clone();
        let place = move |pid| {
            scope.enter(pid, &root, &services)?;
            group.cpu_shares().map_or(Ok(()), |shares| scope.set_cpu_shares(shares))
        };
        blocking(CREATE, move || template.start_in(sandbox.path(), place).map_err(failed(CREATE)))
            .await
    }

    /// Starts the shim. It inherits its first connection, so there is no socket to wait for.
    async fn spawn_shim(
        &self,
        pod: &Arc<Pod>,
        template: Arc<ShimTemplate>,
    ) -> Result<ShimClient, Error> {
        let (ours, theirs) = UnixStream::pair().map_err(failed(CREATE))?;
        let (directory, program) = (pod.directory.clone(), self.config.shim_exe.clone());
        blocking(CREATE, move || {
            template
                .fork(directory.path(), theirs)
                .map_err(|error| failed(CREATE)(format!("start {}: {error}", program.display())))
        })
        .await?;
        ShimClient::from_std(ours, self.listener(pod)).map_err(failed(CREATE))
    }

    /// Applies a shim's exit events to the pod's state.
    pub(crate) fn listener(&self, pod: &Arc<Pod>) -> Listener {
        let (pod, events) = (Arc::downgrade(pod), self.events.clone());
        Box::new(move |end| {
            let Some(pod) = pod.upgrade() else {
                return;
            };
            match end {
                Some(end) => pod.apply(end),
                None => {
                    // Without their shim their logs and exits would be lost.
                    cgroup::kill_all(&pod.state().record.cgroup);
                    pod.lose_shim(now());
                }
            }
            let uid = pod.state().record.uid.clone();
            events.changed(&uid);
        })
    }

    pub(crate) async fn stop_sandbox(&self, id: &str) -> Result<(), Error> {
        let Ok(pod) = self.find_pod(id) else {
            return Ok(());
        };
        let _lifecycle = pod.lifecycle.lock().await;
        self.stop_locked(&pod).await
    }

    async fn stop_locked(&self, pod: &Arc<Pod>) -> Result<(), Error> {
        let record = pod.state().record.clone();
        if record.stopped {
            return Ok(());
        }
        self.tear_down(pod).await?;
        // Recorded last: a stop that a crash has interrupted starts again.
        let record = pod.update(|state| {
            state.record.stopped = true;
            state.record.clone()
        });
        pod.directory.save(&record).map_err(failed(STOP))?;
        self.events.changed(&record.uid);
        Ok(())
    }

    /// Kills the pod's processes and releases its address, interfaces, mounts and cgroup. Goes on
    /// after a failure and returns the first.
    pub(crate) async fn tear_down(&self, pod: &Arc<Pod>) -> Result<(), Error> {
        let record = pod.state().record.clone();
        let shim = pod.state().shim.clone();
        if let Some(shim) = shim {
            // A shim that is gone has no processes left.
            let _ = shim.call(Request::Quit).await;
        }
        // Dropped only now: until here it has reported the containers' exits.
        pod.lose_shim(now());
        let (directory, cgroup) = (pod.directory.clone(), record.cgroup.clone());
        let parent = self.pods_cgroup.clone();
        let local = blocking(STOP, move || {
            let removed = cgroup::remove(&cgroup).map_err(failed(STOP));
            parent.remove_former();
            mounts::unmount(&directory.shm()).map_err(failed(STOP))?;
            removed
        });
        let network = async {
            let Some(network) = &record.network else {
                return Ok(());
            };
            let closed =
                self.close_host_ports(&record).await.and(super::cni::delete(network).await);
            let closed = closed.and(self.delete_chain(&record.id, network).await);
            network::detach_pod(&network.netns, &network.veth).await.map_err(failed(STOP))?;
            // No other pod may get the address while ports still lead to it.
            closed?;
            self.ipam().release(&record.id).map_err(failed(STOP))
        };
        let (local, network) = tokio::join!(local, network);
        local.and(network)
    }

    pub(crate) async fn remove_sandbox(&self, id: &str) -> Result<(), Error> {
        let Ok(pod) = self.find_pod(id) else {
            return Ok(());
        };
        let _lifecycle = pod.lifecycle.lock().await;
        self.stop_locked(&pod).await?;
        self.delete(&pod).await
    }

    /// Deletes a stopped sandbox with its files.
    pub(crate) async fn delete(&self, pod: &Arc<Pod>) -> Result<(), Error> {
        let (directory, store) = (pod.directory.clone(), self.store.clone());
        let containers: Vec<String> = pod.state().containers.keys().cloned().collect();
        blocking(REMOVE, move || {
            remove_tree(directory.path())?;
            for container in &containers {
                store.release(container).map_err(failed(REMOVE))?;
            }
            Ok(())
        })
        .await?;
        let id = pod.state().record.id.clone();
        self.pods().remove(&id);
        Ok(())
    }

    /// Goes on after a failure and returns the first.
    pub(crate) async fn remove_pods(&self, pods: Vec<Arc<Pod>>) -> Result<(), Error> {
        use futures::StreamExt;
        const AT_ONCE: usize = 16;
        let ended = futures::stream::iter(pods)
            .map(|pod| async move {
                self.signal_all(&pod).await;
                let id = pod.state().record.id.clone();
                self.remove_sandbox(&id).await
            })
            .buffer_unordered(AT_ONCE);
        let results: Vec<Result<(), Error>> = ended.collect().await;
        results.into_iter().collect()
    }

    /// Stops and removes all pods and everything the runtime has created, except images.
    pub(crate) async fn close(&self) -> Result<(), Error> {
        let first_failure = self.remove_pods(self.all_pods()).await;
        let network = network::cleanup(&self.names).await.map_err(failed("shut down"));
        let (group, sandboxes) = (self.pods_cgroup.clone(), self.sandboxes());
        let local = blocking("shut down", move || {
            remove_tree(&sandboxes)?;
            let removed = group.groups().iter().try_for_each(|group| cgroup::remove(group));
            removed.map_err(failed("shut down"))
        });
        first_failure.and(network).and(local.await)
    }

    /// Sends each container its stop signal and waits for them to exit.
    async fn signal_all(&self, pod: &Pod) {
        let Some(shim) = pod.state().shim.clone() else {
            return;
        };
        let running: Vec<(String, i32)> = pod
            .state()
            .containers
            .values()
            .filter(|entry| entry.is_running())
            .map(|entry| (entry.record.id.clone(), entry.record.stop_signal))
            .collect();
        for (container, signal) in running {
            let _ = shim.call(Request::Signal { container, signal }).await;
        }
        let all_ended = |state: &mut super::pod::PodState| {
            let runs = state.containers.values().any(|entry| entry.is_running());
            (!runs).then_some(())
        };
        let _ = pod.wait_for(SHUTDOWN_GRACE, all_ended).await;
    }
}

/// Unmounts everything below a directory and removes it. Idempotent.
pub(crate) fn remove_tree(directory: &Path) -> Result<(), Error> {
    for mount in mounts::mounts_below(directory).map_err(failed(REMOVE))? {
        mounts::unmount(&mount).map_err(failed(REMOVE))?;
    }
    let removed = base::file::optional(runtime_contract::host::tree::remove(directory));
    removed.map(drop).map_err(|error| failed(REMOVE)(format!("{}: {error}", directory.display())))
}

fn prepare(
    directory: &SandboxDirectory,
    record: &SandboxRecord,
    pause_rootfs: &Path,
    sysctls: &std::collections::BTreeMap<String, String>,
    rootless: Option<&Rootless>,
) -> Result<(), Error> {
    let netns = record.network.as_ref().map(|network| network::netns::path(&network.netns));
    let cgroup = format!("{}/{}", record.cgroup, record.id);
    let gid_map = match record.users {
        Some(_) => String::new(),
        None => host_file("/proc/self/gid_map"),
    };
    let spec = PauseSpec {
        rootfs: pause_rootfs,
        hostname: &record.hostname,
        netns: netns.as_deref(),
        host_ipc: record.host_ipc,
        host_pid: record.host_pid,
        sysctls: &sysctl::with_defaults(sysctls, record.network.is_none(), &gid_map),
        cgroup: &cgroup,
    };
    let mut config = spec.to_json();
    if let Some(rootless) = rootless {
        rootless.adapt(&mut config, HostNamespaces::of(record), record.program.as_deref());
    }
    let launch = Launch::plan(&mut config, record, directory, &Default::default());
    let written = || -> std::io::Result<()> {
        std::fs::create_dir_all(directory.pause())?;
        launch.save(&directory.pause())?;
        save(&directory.pause().join("config.json"), &config)?;
        std::fs::write(directory.resolv_conf(), resolv_conf(&record.dns))?;
        std::fs::write(directory.hostname(), format!("{}\n", record.hostname))?;
        match record.host_ipc {
            true => Ok(()),
            false => rootfs::mount_shm(&directory.shm()),
        }
    };
    written().map_err(failed(CREATE))
}

/// Monitoring agents find a pod's group by `pod<uid>`. The sandbox's id sets its attempts apart.
fn cgroup_name(uid: &str, id: &str) -> String {
    let is_plain = |sign: &char| sign.is_ascii_alphanumeric() || *sign == '-';
    let uid: String = uid.chars().filter(is_plain).take(64).collect();
    format!("pod{uid}-{}", &id[..16])
}

/// The pod's hostname; the host's for a pod on the host's network.
fn hostname(own: &str) -> String {
    if !own.is_empty() {
        return own.to_owned();
    }
    nix::unistd::gethostname().map_or_else(|_| String::new(), |name| name.to_string_lossy().into())
}

/// Content of the pod's resolv.conf: its own DNS configuration, or the host's file if it has none.
fn resolv_conf(dns: &DnsConfig) -> String {
    if dns.nameservers.is_empty() && dns.searches.is_empty() && dns.options.is_empty() {
        return host_file(HOST_RESOLV_CONF);
    }
    let mut text = String::new();
    for (keyword, words) in [("search", &dns.searches), ("options", &dns.options)] {
        if !words.is_empty() {
            text += &format!("{keyword} {}\n", words.join(" "));
        }
    }
    for server in &dns.nameservers {
        text += &format!("nameserver {server}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pods_own_dns_is_written_out() {
        let dns = DnsConfig {
            nameservers: vec!["10.96.0.10".into()],
            searches: vec!["default.svc.cluster.local".into(), "svc.cluster.local".into()],
            options: vec!["ndots:5".into()],
        };
        assert_eq!(
            resolv_conf(&dns),
            "search default.svc.cluster.local svc.cluster.local\noptions ndots:5\nnameserver 10.96.0.10\n"
        );
    }
}
