//! The search for the entries of an append that a member lacks.
//!
//! openraft finds the end of a member's log by bisection, and each of its probes is a full append. The
//! member refuses most of them, or has their entries already. Appends without entries tell the same.

use prost::Message as _;
use store_proto::peer as pb;

/// Up to this many bytes of entries are sent without asking whether the member has them.
const UNASKED_BYTES: usize = 16 << 10;

/// Removes the entries that the member has, or all if it will refuse the append. `matches` sends an
/// append, and tells whether the member has accepted it.
pub(super) async fn trim<E, F: Future<Output = Result<bool, E>>>(
    mut request: pb::AppendRequest,
    matches: impl Fn(pb::AppendRequest) -> F,
) -> Result<pb::AppendRequest, E> {
    if !is_large(&request.entries) {
        return Ok(request);
    }
    let mut entries = std::mem::take(&mut request.entries);
    let after = |count: usize| {
        let last = entries[..count].last().map(|at| pb::LogId { term: at.term, index: at.index });
        pb::AppendRequest { previous: last.or(request.previous), ..request.clone() }
    };
    if matches(after(entries.len())).await? {
        return Ok(after(entries.len()));
    }
    if !matches(after(0)).await? {
        return Ok(request);
    }
    // Bounds on the number of entries that the member has.
    let (mut least, mut most) = (0, entries.len() - 1);
    while is_large(&entries[least..most]) {
        let middle = (least + most).div_ceil(2);
        match matches(after(middle)).await? {
            true => least = middle,
            false => most = middle - 1,
        }
    }
    let trimmed = after(least);
    Ok(pb::AppendRequest { entries: entries.split_off(least), ..trimmed })
}

fn is_large(entries: &[pb::Entry]) -> bool {
    entries.iter().map(pb::Entry::encoded_len).sum::<usize>() > UNASKED_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_member_is_sent_only_what_continues_its_log() {
        let payload = Some(pb::entry::Payload::Command(vec![0; UNASKED_BYTES].into()));
        let append = |previous: u64, last: u64| pb::AppendRequest {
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
            let expected = if held < 10 { append(10, 10) } else { append(held.min(20), 20) };
            assert!(trim(append(10, 20), matches).await == Ok(expected), "{held}");
        }
    }
}
