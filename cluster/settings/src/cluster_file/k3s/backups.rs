//! k3s's scheduled snapshots, as scheduled backups.

use super::defaults::{data_dir, is_real_host};
use super::keys::Keys;
use crate::cluster_file::Flags;
use crate::{Key, key};

const SCHEDULE: &str = "etcd-snapshot-schedule-cron";
const USUAL_SCHEDULE: &str = "0 */12 * * *";
const USUAL_ENDPOINT: &str = "s3.amazonaws.com";

pub(super) fn add(keys: &Keys, flags: &mut Flags) {
    // k3s takes snapshots wherever it runs etcd.
    let has_etcd = keys.is_on("cluster-init") || flags.has(key!("server"));
    let is_asked =
        keys.is_on("etcd-s3") || keys.iter().any(|(key, ..)| key.starts_with("etcd-snapshot-"));
    let is_wanted = is_asked || has_etcd && is_real_host(flags) && !flags.has(key!("etcd-servers"));
    if !is_wanted || keys.is_on("etcd-disable-snapshots") {
        return;
    }
    flags.add_own(
        keys.field(SCHEDULE),
        key!("backup-schedule"),
        keys.get(SCHEDULE).unwrap_or(USUAL_SCHEDULE),
    );
    let mut copy = |key: &str, name: Key| {
        keys.get(key).iter().for_each(|value| flags.add_own(keys.field(key), name, value));
    };
    copy("etcd-snapshot-retention", key!("backup-keep"));
    let Some(bucket) = keys.get("etcd-s3-bucket").filter(|_| keys.is_on("etcd-s3")) else {
        let place = match keys.get("etcd-snapshot-dir") {
            Some(directory) => format!("{directory}/coracle"),
            None => format!("{}-backups", data_dir(flags).display()),
        };
        if keys.is_on("etcd-s3") {
            let field = keys.field("etcd-s3");
            flags
                .remarks
                .push(format!("{field}: there is no etcd-s3-bucket, so backups stay in {place}"));
        }
        return flags.add_own(keys.field("etcd-snapshot-dir"), key!("backup-repository"), &place);
    };
    copy("etcd-s3-access-key", key!("backup-s3-access-key"));
    copy("etcd-s3-secret-key", key!("backup-s3-secret-key"));
    copy("etcd-s3-region", key!("backup-s3-region"));
    flags.remarks.push(format!(
        "{}: the backups hold the cluster's keys unencrypted; keep the bucket private",
        keys.field("etcd-s3")
    ));
    let parts = [
        Some(bucket),
        keys.get("etcd-s3-folder").map(|folder| folder.trim_matches('/')),
        Some("coracle"),
    ];
    let place = Vec::from_iter(parts.into_iter().flatten()).join("/");
    flags.add_own(
        keys.field("etcd-s3-bucket"),
        key!("backup-repository"),
        &format!("s3://{place}"),
    );
    let scheme = if keys.is_on("etcd-s3-insecure") { "http" } else { "https" };
    let host = keys.get("etcd-s3-endpoint").unwrap_or(USUAL_ENDPOINT);
    flags.add_own(
        keys.field("etcd-s3-endpoint"),
        key!("backup-s3-endpoint"),
        &format!("{scheme}://{host}"),
    );
}
