//! The limits of a previous release with the data of a later one, which an upgrade and a rollback state beforehand.
//!
//! A release that writes something which its predecessor cannot use adds a row to [`LIMITS`].

use super::plan::numbers;
use super::report::Release;

/// A version, and what is lost by going back to any before it.
const LIMITS: [(&str, &str); 13] = [
    ("0.2.0", "updates of objects over 1 KiB since the upgrade cannot be undone; deletions can"),
    ("0.2.0", "backups lack the files of volumes that a pathPattern has put on another disk"),
    (
        "0.2.0",
        "pruning a repository that a copy of the cluster shares can delete the copy's backups",
    ),
    (
        "0.2.0",
        "Ingresses with auth-url, rate limits, client certificates or ssl-passthrough are not served",
    ),
    ("0.2.0", "CSI drivers find the node only where /var/lib/kubelet itself is a link to it"),
    ("0.2.0", "a deleted agent token is valid again if a server still has it in --agent-token"),
    ("0.3.0", "images that came since the upgrade may have to be pulled or imported again"),
    ("0.3.0", "the undo of a partial restore leaves the restored files at the pathPattern's path"),
    (
        "0.3.0",
        "a deleted volume in .coracle-private blocks its path until you remove the link there",
    ),
    (
        "0.3.0",
        "a k3s.yaml that is new since the upgrade is not renewed until you delete it and restart",
    ),
    (
        "0.3.0",
        "k3s's Traefik has the ports 80 and 443 alone, without Gateways, --acme and nginx's annotations, guards included",
    ),
    ("0.3.0", "routes that another controller's guard has closed are served without it"),
    (
        "0.4.0",
        "a cluster that was copied, or moved to another file system, needs its images imported again",
    ),
];

/// The note for hosts that move between the `earlier` releases and `later`. `None` if going back loses nothing.
pub fn note<'a>(earlier: impl Iterator<Item = &'a Release>, later: &str) -> Option<String> {
    let earliest = &earlier.min_by_key(|release| numbers(&release.coracle))?.coracle;
    let is_crossed =
        |since: &str| numbers(earliest) < numbers(since) && numbers(since) <= numbers(later);
    let limits: Vec<&str> =
        LIMITS.iter().filter(|(since, _)| is_crossed(since)).map(|(_, limit)| *limit).collect();
    (!limits.is_empty()).then(|| {
        format!(
            "note: {earliest} opens the store and the volumes of {later}, but after a rollback to it\n  - {}",
            limits.join("\n  - ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_named_if_any_host_crosses_its_version() {
        for (earlier, later, expected) in [
            (["0.1.0", "0.1.0"], "0.2.0", true),
            (["0.2.0", "0.1.0"], "0.10.0", true),
            (["0.1.0", "0.1.0"], "0.1.0", false),
            (["0.2.0", "0.2.0"], "0.2.1", false),
        ] {
            let hosts = earlier.map(|it| Release { coracle: it.into(), ..Release::default() });
            assert_eq!(note(hosts.iter(), later).is_some(), expected, "{earlier:?} {later}");
        }
    }

    #[test]
    fn only_the_limits_of_the_crossed_versions_are_named() {
        let host = Release { coracle: "0.2.0".into(), ..Release::default() };
        let note = note(std::iter::once(&host), "0.3.0").unwrap();
        assert!(note.contains("k3s.yaml") && !note.contains("agent token"), "{note}");
    }
}
