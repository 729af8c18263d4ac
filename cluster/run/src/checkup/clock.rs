//! The wall clock, beside times that are known to have passed.

use std::fs;
use std::path::Path;

use certs::cluster::validity_of_pem;
use time::{Duration, OffsetDateTime};

use super::finding::Finding;

const CHECK: &str = "clock";
const SYNCHRONIZE: &str = "sudo timedatectl set-ntp true";
/// A file may come from a host whose hardware clock keeps local time.
const TOLERANCE: Duration = Duration::days(1);

pub fn check(data_dir: &Path) -> Finding {
    let modified = std::env::current_exe().and_then(|program| fs::metadata(program)?.modified());
    let authority = fs::read_to_string(data_dir.join("pki/ca.crt")).ok();
    let valid_from = authority.and_then(|pem| Some(validity_of_pem(&pem).ok()?.not_before));
    judge(OffsetDateTime::now_utc(), modified.ok().map(OffsetDateTime::from), valid_from)
}

fn judge(
    now: OffsetDateTime,
    built: Option<OffsetDateTime>,
    valid_from: Option<OffsetDateTime>,
) -> Finding {
    let text = |time: OffsetDateTime| {
        format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute())
    };
    let shown = format!("the clock shows {}", text(now));
    if let Some(start) = valid_from.filter(|start| now < *start) {
        let cause = format!("{shown}, and the cluster's CA is valid from {}", text(start));
        return Finding::problem(CHECK, cause, SYNCHRONIZE);
    }
    match built.filter(|built| now < built.saturating_sub(TOLERANCE)) {
        Some(built) => {
            let cause = format!(
                "{shown}, but this program is of {}: registries' certificates may not be valid yet",
                text(built)
            );
            Finding::warning(CHECK, cause, SYNCHRONIZE)
        }
        None => Finding::ok(CHECK, shown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkup::finding::Status;

    #[test]
    fn a_clock_is_wrong_if_it_is_before_what_has_happened() {
        let hour = |hours| OffsetDateTime::UNIX_EPOCH + Duration::hours(hours);
        for (now, built, valid_from, expected) in [
            (100, 90, Some(95), Status::Ok),
            (100, 110, None, Status::Ok),
            (100, 125, None, Status::Warning),
            (100, 90, Some(102), Status::Problem),
        ] {
            let finding = judge(hour(now), Some(hour(built)), valid_from.map(hour));
            assert_eq!(finding.status, expected, "{finding}");
        }
    }
}
