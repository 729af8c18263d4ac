//! A server's scheduled backups. Each is a run of `coracle backup`, so it costs no memory in between.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use controller_manager::next_time;
use local::choice::{CLUSTER_VARIABLE, DATA_DIR_VARIABLE};
use local::process;
use run_process::endpoint::Fault;
use run_process::faults::Reporter;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::of_server::BackupSchedule;

const PART: &str = "backups";
const USUAL_KEEP: usize = 5;
/// The clock is read again after this time, since it may be set.
const LONGEST_SLEEP: Duration = Duration::from_secs(60);

#[derive(Clone)]
struct Backups {
    flags: BackupSchedule,
    repository: PathBuf,
    data_dir: PathBuf,
    reporter: Reporter,
}

pub fn start(stage: &Stage, options: &Settings, data_dir: &Path, reporter: Reporter) {
    let flags = options.host.backups.clone();
    let Some(repository) =
        flags.backup_repository.as_ref().map(|place| place.join(&options.host.name))
    else {
        return;
    };
    let backups = Backups { flags, repository, data_dir: data_dir.to_owned(), reporter };
    stage.job(PART, backups, |backups, stop| stop.run_until_cancelled_owned(backups.run()));
}

impl Backups {
    async fn run(self) {
        let now = || jiff::Timestamp::now().as_second();
        while let Some(due) =
            self.flags.backup_schedule.and_then(|schedule| next_time(schedule, now()))
        {
            while let Ok(left @ 1..) = u64::try_from(due - now()) {
                tokio::time::sleep(Duration::from_secs(left).min(LONGEST_SLEEP)).await;
            }
            let backups = self.clone();
            let made =
                base::task::spawn_blocking(move || process::output(&mut backups.command())).await;
            let made = made
                .map_err(anyhow::Error::from)
                .flatten()
                .inspect(|told| tracing::info!("{}", told.trim()));
            let fault = made.err().map(|error| {
                Fault::new("the scheduled backup", "BackupFailed", &format!("{error:#}"))
            });
            self.reporter.report(PART, fault.into_iter());
        }
    }

    fn command(&self) -> Command {
        let flags = &self.flags;
        let keep = format!("--keep={}", flags.backup_keep.map_or(USUAL_KEEP, usize::from));
        let mut command = process::coracle(&process::own_binary(), &["backup", &keep]);
        command.arg("--repository").arg(&self.repository).arg("--data-dir").arg(&self.data_dir);
        command.args(flags.backup_recipient.iter().map(|key| format!("--recipient={key}")));
        command.args((flags.backup_volumes == Some(false)).then_some("--no-volumes"));
        command.env_remove(CLUSTER_VARIABLE).env_remove(DATA_DIR_VARIABLE);
        for (name, value) in [
            ("AWS_ENDPOINT_URL", flags.backup_s3_endpoint.as_ref()),
            ("AWS_REGION", flags.backup_s3_region.as_ref()),
            ("AWS_ACCESS_KEY_ID", flags.backup_s3_access_key.as_ref().map(|key| &key.0)),
            ("AWS_SECRET_ACCESS_KEY", flags.backup_s3_secret_key.as_ref().map(|key| &key.0)),
        ] {
            command.envs(value.map(|value| (name, value)));
        }
        command
    }
}
