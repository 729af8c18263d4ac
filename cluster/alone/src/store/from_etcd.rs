//! The refusal of a directory that etcd has run on, with the commands that move its data by a snapshot.

use std::path::Path;

use local::command_line::quote;
use store::{FolderError, MemberFolder};

/// Turns the output of `etcdctl member list` into a value for `--initial-cluster`. The flag of the member's own
/// first start would not do: it lacks those that have joined since, and each host would restore another cluster.
const TO_INITIAL_CLUSTER: &str =
    r#"awk -F', ' '$3 != "" {gsub(",", "," $3 "=", $4); print $3 "=" $4}' | paste -sd, -"#;

/// Fails if `data_dir` has data of etcd that cannot be taken over. The URLs are those that the member advertises.
pub fn check(
    config: &store::Config,
    data_dir: &Path,
    client_urls: &[String],
    peer_urls: &[String],
) -> anyhow::Result<()> {
    // The commands run in another directory than the member.
    let data_dir = std::path::absolute(data_dir)?;
    let wal_dir = config.wal_dir.as_ref().map(std::path::absolute).transpose()?;
    let outcome = MemberFolder::new(&data_dir).check_etcd(wal_dir.as_deref());
    if let Err(FolderError::EtcdHasRun { member, wal_dir, kept }) = &outcome {
        let endpoint = quote(client_urls.first().map_or("", String::as_str));
        let name = quote(&config.name);
        let peer_urls = quote(&peer_urls.join(","));
        // A restore needs an empty directory, and etcd's folder stays in place until it has succeeded.
        let restored = word(&data_dir.join("member.restored"));
        let member = word(member);
        let kept = word(kept);
        let keep_log = wal_dir.as_deref().map_or_else(String::new, |wal_dir| {
            format!("mkdir -p {member}/wal && mv {}/*.* {member}/wal &&\n    ", word(wal_dir))
        });
        // Not logged, because a log in JSON would escape the commands. `endpoint health` is a linearizable read,
        // after which the member has every acknowledged write.
        eprintln!(
            r#"To move the data of etcd:

1. Start etcd again on its members, and stop its clients. On one member only, run these commands, with
   ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_USER=root set if etcd asks for them:

    export ETCDCTL_API=3 ETCDCTL_ENDPOINTS={endpoint}
    etcdctl endpoint health && etcdctl snapshot save etcd.db &&
    etcdctl member list | {TO_INITIAL_CLUSTER} >etcd.members

2. Stop etcd on all members, and copy both files to each. This step differs by member, and a start on each prints
   its own. Run it as the user of etcd:

    test ! -e {kept} &&
    coracle ctl snapshot restore etcd.db --data-dir {restored} --name {name} \
      --initial-cluster "$(cat etcd.members)" --initial-advertise-peer-urls {peer_urls} &&
    {keep_log}mv {member} {kept} && mv {restored}/member {member} && rmdir {restored}

3. Start Coracle on all members, with the flags of etcd.
"#
        );
    }
    Ok(outcome?)
}

fn word(path: &Path) -> String {
    quote(&path.to_string_lossy())
}
