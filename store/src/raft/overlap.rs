//! The search for the entries of an append that a member lacks.
//!
//! openraft finds the end of a member's log by bisection, and each of its probes is a full append. The
//! member refuses most of them, or has their entries already. Appends without entries tell the same.

use prost::Message as _;
use store_proto::peer as pb;

use crate::peer::wire;

/// Up to this many bytes of entries are sent without asking whether the member has them.
const UNASKED_BYTES: usize = 64 << 10;

/// Removes entries that the member has, or all if it will refuse the append. `matches` sends an
/// append, and tells whether the member has accepted it.
pub(super) async fn trim<E, F: Future<Output = Result<bool, E>>>(
    mut request: pb::AppendRequest,
    matches: impl Fn(pb::AppendRequest) -> F,
) -> Result<pb::AppendRequest, E> {
    if bytes(&request.entries) <= UNASKED_BYTES {
        return Ok(request);
    }
    let mut entries = std::mem::take(&mut request.entries);
    let after = |count: usize| match entries[..count].last() {
        Some(last) => pb::AppendRequest {
            previous: Some(wire::id_of(last)),
            previous_checksum: wire::checksum(last),
            ..request.clone()
        },
        None => request.clone(),
    };
    if matches(after(entries.len())).await? {
        return Ok(after(entries.len()));
    }
    if !matches(after(0)).await? {
        return Ok(request);
    }
    // Bounds on the number of entries that the member has.
    let (mut least, mut most) = (0, entries.len() - 1);
    // Each step costs a round trip, so the member may be sent as much again as it surely lacks.
    while bytes(&entries[least..most]) > bytes(&entries[most..]).max(UNASKED_BYTES) {
        let middle = (least + most).div_ceil(2);
        match matches(after(middle)).await? {
            true => least = middle,
            false => most = middle - 1,
        }
    }
    let trimmed = after(least);
    Ok(pb::AppendRequest { entries: entries.split_off(least), ..trimmed })
}

fn bytes(entries: &[pb::Entry]) -> usize {
    entries.iter().map(pb::Entry::encoded_len).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_member_is_sent_at_most_twice_what_it_lacks() {
        let payload = Some(pb::entry::Payload::Command(vec![0; UNASKED_BYTES].into()));
        let checksum = wire::checksum(&pb::Entry { term: 1, index: 0, payload: payload.clone() });
        let append = |previous: u64, last: u64| pb::AppendRequest {
            previous_checksum: checksum,
            previous: Some(pb::LogId { term: 1, index: previous }),
            entries: (previous + 1..=last)
                .map(|index| pb::Entry { term: 1, index, payload: payload.clone() })
                .collect(),
            ..pb::AppendRequest::default()
        };
        for held in 8..23 {
            let matches = |probe: pb::AppendRequest| async move {
                assert!(probe.entries.is_empty());
                Ok::<_, ()>(probe.previous.is_some_and(|at| at.index <= held))
            };
            let sent = trim(append(10, 20), matches).await.expect("no probe fails");
            let count = sent.entries.len() as u64;
            let (last, lacked) = if held < 10 { (10, 0) } else { (20, 20 - held.min(20)) };
            assert!((lacked..=2 * lacked).contains(&count), "{held}: {count}");
            assert!(sent == append(last - count, last), "{held}");
        }
    }
}
