//! Negotiation of versions between members of different releases
//! (`docs/design/store.md`).
//!
//! A call offers a range of each version, and its answer names the highest that both sides have. Releases
//! that send nothing have version 1.

use std::ops::RangeInclusive;

use tonic::Status;
use tonic::metadata::MetadataMap;

type Supported = [(&'static str, RangeInclusive<u32>); 2];

/// The latest format of log entries and snapshots. Version 2 has added cleanups.
pub(crate) const STORAGE: u32 = 2;

/// The messages of `peer.proto`; the formats of log entries and snapshots.
const SUPPORTED: Supported = [("protocol-version", 1..=1), ("storage-version", 1..=STORAGE)];

/// Adds this release's ranges to a call.
pub(super) fn offer(call: &mut MetadataMap) {
    for (name, range) in SUPPORTED {
        call.insert(name, text(&range).parse().expect("digits are ASCII"));
    }
}

/// The metadata for the answer to `call`.
pub(super) fn agree(call: &MetadataMap) -> Result<MetadataMap, Status> {
    agree_on(&SUPPORTED, call)
}

fn agree_on(supported: &Supported, call: &MetadataMap) -> Result<MetadataMap, Status> {
    let mut answer = MetadataMap::new();
    for (name, ours) in supported {
        let theirs = call.get(*name).map_or(Some(1..=1), |offer| parse(offer.to_str().ok()?));
        let theirs = theirs
            .ok_or_else(|| Status::invalid_argument(format!("{name} is no range such as 1-2")))?;
        let highest = *ours.end().min(theirs.end());
        if !ours.contains(&highest) || !theirs.contains(&highest) {
            return Err(Status::failed_precondition(format!(
                "no common {name}: the caller has {}, this member {}; upgrade all members to a \
                 release in between first",
                text(&theirs),
                text(ours)
            )));
        }
        answer.insert(*name, highest.into());
    }
    Ok(answer)
}

fn text(range: &RangeInclusive<u32>) -> String {
    format!("{}-{}", range.start(), range.end())
}

fn parse(text: &str) -> Option<RangeInclusive<u32>> {
    let (lowest, highest) = text.split_once('-')?;
    Some(lowest.parse().ok()?..=highest.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_common_version_is_chosen() {
        for (ours, offer, expected) in [
            (1..=3, None, "1"),
            (1..=1, Some("1-3"), "1"),
            (2..=4, Some("1-3"), "3"),
            (2..=4, None, "no common storage-version: the caller has 1-1, this member 2-4"),
            (1..=1, Some("2-4"), "no common storage-version: the caller has 2-4, this member 1-1"),
            (1..=3, Some("3-1"), "no common"),
            (1..=1, Some("new"), "storage-version is no range"),
        ] {
            let mut call = MetadataMap::new();
            if let Some(offer) = offer {
                call.insert("storage-version", offer.parse().expect("ASCII"));
            }
            match agree_on(&[("protocol-version", 1..=1), ("storage-version", ours)], &call) {
                Ok(answer) => assert_eq!(answer.get("storage-version").expect("named"), expected),
                Err(status) => assert!(status.message().starts_with(expected), "{status}"),
            }
        }
    }
}
