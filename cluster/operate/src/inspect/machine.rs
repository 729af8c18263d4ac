//! The facts of a cluster that its directory and its process have. They need no API.

use std::collections::BTreeMap;
use std::path::Path;

use diagnosis::{Commands, Infrastructure, Problem, Rank, State, Unchecked};
use jiff::Timestamp;
use local::control_planes::IsolatedPlanes;
use local::health::{Contact, Scope, Server, Survey};
use local::nodes::Roster;
use local::{data_dir, files, quote};
use run_process::endpoint::{self, Address, NodeState};

use super::report::{Phase, Report};

pub struct Machine<'a> {
    pub path: &'a Path,
    pub start_command: String,
    pub commands: &'a Commands,
    pub report: &'a mut Report,
    pub state: &'a mut State,
}

impl Machine<'_> {
    pub fn examine(&mut self) {
        match self.report.pid {
            Some(_) => self.running(),
            None => self.stopped(),
        }
        self.borrowed_volumes();
        self.exposed_volumes();
    }

    fn add(&mut self, subject: &str, reason: &str, message: &str, command: &str) {
        self.state.known.push(Problem::new(subject, reason, message, command));
    }

    fn warn(&mut self, subject: &str, reason: &str, message: &str, command: &str) {
        self.state
            .known
            .push(Problem::new(subject, reason, message, command).ranked(Rank::Warning));
    }

    /// A link to a place that is no cluster's is the user's own choice, and no problem.
    fn borrowed_volumes(&mut self) {
        let borrowed = data_dir::volumes::borrowed(&self.path.join(data_dir::VOLUMES));
        for (entry, data) in borrowed.unwrap_or_default() {
            let Some(owner) = data.ancestors().nth(2).filter(|path| data_dir::exists(path)) else {
                continue;
            };
            let subject = format!("volume {}", entry.file_name().unwrap_or_default().display());
            let message = format!(
                "its data lies in another data directory, {}; stop its pods, and copy it here",
                owner.display()
            );
            let [entry, data] = [&entry, &data].map(|path| quote(&path.to_string_lossy()));
            let command = format!("rm {entry} && cp -a {data} {entry}");
            self.warn(&subject, "BorrowedVolume", &message, &command);
        }
    }

    /// One warning for each directory whose volumes every user of the host can reach.
    fn exposed_volumes(&mut self) {
        let exposed =
            data_dir::volumes::access::exposed_volumes(&self.path.join(data_dir::VOLUMES));
        let exposed = exposed.unwrap_or_default();
        let mut by_directory = BTreeMap::<&Path, Vec<&Path>>::new();
        for data in &exposed {
            by_directory.entry(files::parent(data)).or_default().push(data);
        }
        for (directory, volumes) in by_directory {
            let more = if volumes.len() > 1 {
                format!(" and {} more", volumes.len() - 1)
            } else {
                String::new()
            };
            let message = format!(
                "every user of this host can read and replace the files in {}{more}; close the directory, unless those \
                 users need other files in it",
                volumes[0].display()
            );
            let command = format!("chmod o-rwx {}", quote(&directory.to_string_lossy()));
            self.warn(
                &format!("volumes in {}", directory.display()),
                "ExposedVolume",
                &message,
                &command,
            );
        }
    }

    /// Stores that a salvage or a rejoin has set aside. Only a cluster that runs is known to do without them.
    fn former_stores(&mut self) {
        let store = data_dir::store_path(self.path);
        let names = files::names(&store).unwrap_or_default();
        for name in names.iter().filter(|name| data_dir::matches("damaged-#", name)) {
            let cause = "its files were damaged, and are replaced; check the disk";
            self.former_store("Salvaged", cause, &store.join(name));
        }
        let planes = IsolatedPlanes::read(self.path).unwrap_or_default();
        let others = planes.into_iter().flat_map(|planes| planes.others).map(|one| one.data_dir);
        for directory in std::iter::once(self.path.to_owned()).chain(others) {
            let of_earlier_release = data_dir::Entry::DamagedStore.at(&directory);
            let stores = store::set_aside::list(&data_dir::store_path(&directory));
            for kept in stores.into_iter().chain([of_earlier_release]).filter(|kept| kept.exists())
            {
                let cause = "it was copied anew from the other servers, after a failover at a witness, the return of \
                    an old directory, or damage";
                self.former_store("Rebuilt", cause, &kept);
            }
        }
    }

    fn former_store(&mut self, reason: &str, cause: &str, kept: &Path) {
        let message = format!(
            "{cause}. The former files may have the only copy of lost writes, so check your objects before you remove them"
        );
        self.warn("store", reason, &message, &format!("rm -r {}", quote(&kept.to_string_lossy())));
    }

    fn stopped(&mut self) {
        let role = self.report.role;
        if ["run.json", endpoint::SOCKET].iter().any(|name| self.path.join(name).exists()) {
            self.report.state = Phase::Killed;
            let message =
                "its process has ended without a stop; the next start adopts pods that still run";
            self.add(role, "Killed", message, &logs(self.commands));
        }
        let start = self.start_command.clone();
        let mut message = "it is stopped".to_owned();
        if run_data_plane::of_stopped_nodes().contains(self.path) {
            message += "; its data plane still runs, and keeps its ports until `coracle clean --data-dir` ends it with the pods";
        }
        self.add(role, "Stopped", &message, &start);
    }

    fn running(&mut self) {
        let role = self.report.role;
        let running = data_dir::running(self.path);
        if let Some(running) = &running {
            self.report.addresses.push(Address::new("API", &running.apiserver));
            let kubeconfig = self.path.join(data_dir::KUBECONFIG);
            self.report.addresses.push(Address::new("kubeconfig", kubeconfig.display()));
        }
        let mut process = endpoint::State::default();
        // An earlier release has no socket.
        if self.path.join(endpoint::SOCKET).exists() {
            match endpoint::state(self.path) {
                Ok(told) => {
                    self.report.version = Some(told.version.clone());
                    let uptime = Timestamp::now().as_second().saturating_sub(told.started);
                    self.report.uptime_seconds = Some(uptime.try_into().unwrap_or(0));
                    process = told;
                }
                Err(error) => {
                    self.add(role, "NoAnswer", &format!("{error:#}"), &logs(self.commands))
                }
            }
        }
        let roster = Roster::read(self.path).unwrap_or_default();
        if running.is_none() && role != "agent" {
            self.starting();
        } else {
            self.report.state = Phase::Running;
            self.former_stores();
            self.nodes(&roster, &process);
        }
        if running.is_some() {
            match self.survey(&roster, &process) {
                Ok(survey) => {
                    self.state.infrastructure.servers = survey.servers;
                    self.state.infrastructure.probes = survey.probes;
                }
                Err(error) => self
                    .state
                    .unchecked
                    .push(Unchecked::new(Infrastructure::SURVEYED, &format!("{error:#}"))),
            }
        }
        self.process(process);
    }

    fn starting(&mut self) {
        self.report.state = Phase::Starting;
        let cause = local::wait::runtime()
            .ok()
            .and_then(|runtime| runtime.block_on(servers::lost_quorum(self.path)));
        let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
        self.add(
            self.report.role,
            "Starting",
            &format!("it is not ready yet{cause}"),
            &logs(self.commands),
        );
    }

    fn nodes(&mut self, roster: &Roster, process: &endpoint::State) {
        for name in roster.members().into_keys().map(|number| roster.name(number)) {
            let (reason, message, verb) = match process.nodes.get(&name) {
                Some(NodeState::Running) => continue,
                Some(NodeState::Paused) => ("Paused", "it is paused", "resume"),
                Some(NodeState::Cut) => ("CutOff", "it is cut off", "heal"),
                _ if roster.is_stopped(&name) => ("Stopped", "it has been stopped", "start"),
                Some(NodeState::Stopped) => ("Ended", "it is stopped", "start"),
                None => continue,
            };
            let command = format!("coracle node {verb} {name} {}", self.commands.choice);
            self.add(&format!("node {name}"), reason, message, &command);
        }
    }

    /// Isolated control planes are also asked one by one, because those of a split cluster do not name each other.
    fn survey(&self, roster: &Roster, process: &endpoint::State) -> anyhow::Result<Survey> {
        if roster.isolated.is_none() {
            return endpoint::survey(self.path, Scope::Cluster);
        }
        let mut running = (1..=roster.control_planes())
            .filter(|number| process.nodes.get(&roster.name(*number)) == Some(&NodeState::Running));
        let Some(first) = running.next() else { anyhow::bail!("no control plane runs") };
        let mut survey = endpoint::survey(&roster.kubelet(self.path, first), Scope::Cluster)?;
        for number in running {
            let name = roster.name(number);
            if survey
                .servers
                .iter()
                .any(|server| server.name == name && server.contact == Contact::Answered)
            {
                continue;
            }
            let own = endpoint::survey(&roster.kubelet(self.path, number), Scope::Own);
            survey.servers.retain(|server| server.name != name);
            match own {
                Ok(own) => survey.servers.extend(own.servers),
                Err(_) => survey.servers.push(Server {
                    name,
                    contact: Contact::Silent,
                    ..Server::default()
                }),
            }
        }
        Ok(survey)
    }

    fn process(&mut self, process: endpoint::State) {
        let local = self.state.infrastructure.local.insert(Server {
            time: Timestamp::now().as_second(),
            parts: process.parts.clone(),
            faults: endpoint::part_faults(process.faults),
            alarms: process.alarms.into_iter().map(endpoint::alarm_name).collect(),
            store_fault: process.store_fault,
            ..Server::default()
        });
        run::up::health::add_certificates(local, self.path);
        self.report.memory_budget_bytes = process.memory_budget_bytes;
        self.report.addresses.extend(process.addresses);
        self.report.parts = process.parts;
    }
}

pub fn logs(commands: &Commands) -> String {
    format!("coracle logs --tail 30 {}", commands.choice)
}
