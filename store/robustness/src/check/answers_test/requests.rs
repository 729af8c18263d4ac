//! Wrong answers to requests.

use rand::rngs::StdRng;

use super::{By, find, pick};
use crate::check::Kind;
use crate::history::*;

/// Edits a random line of those to which `edit` applies; for the others it returns `None`.
fn one(lines: &mut [Line], random: &mut StdRng, edit: impl Fn(&mut What) -> Option<()>) -> bool {
    let fits = |index: &usize| edit(&mut lines[*index].what.clone()).is_some();
    let fit: Vec<usize> = (0..lines.len()).filter(fits).collect();
    pick(&fit, random).and_then(|index| edit(&mut lines[index].what)).is_some()
}

/// [`find`] for an edit of [`one`] line.
fn find_edit(name: &str, kinds: &[Kind], by: By, edit: fn(&mut What) -> Option<()>) {
    find(name, kinds, by, |lines, random| one(lines, random, edit));
}

fn done(what: &mut What) -> Option<&mut Response> {
    match what {
        What::Return { outcome: Outcome::Done(response), .. } => Some(response),
        _ => None,
    }
}

fn prev_kv(what: &mut What) -> Option<&mut KeyValue> {
    match &mut done(what)?.body {
        Body::Put { prev_kv } => prev_kv.as_mut(),
        _ => None,
    }
}

fn read(what: &mut What) -> Option<(&mut Vec<KeyValue>, &mut i64)> {
    match &mut done(what)?.body {
        Body::Range { kvs, count, .. } if !kvs.is_empty() => Some((kvs, count)),
        _ => None,
    }
}

fn is_put(what: &mut What) -> bool {
    done(what).is_some_and(|response| matches!(response.body, Body::Put { .. }))
}

fn deletion(what: &mut What) -> Option<&mut i64> {
    match &mut done(what)?.body {
        Body::Delete { deleted, prev_kvs } if *deleted > 0 && prev_kvs.is_empty() => Some(deleted),
        _ => None,
    }
}

fn txn(what: &mut What) -> Option<&mut bool> {
    match &mut done(what)?.body {
        Body::Txn { succeeded, .. } => Some(succeeded),
        _ => None,
    }
}

#[test]
fn wrong_answers_to_requests_are_found() {
    find_edit("a wrong prev_kv", &[Kind::WrongPrevKv], By::Both, |what| {
        prev_kv(what).map(|kv| kv.version += 1)
    });
    find_edit("a missing prev_kv", &[Kind::WrongPrevKv], By::Both, |what| {
        prev_kv(what)?;
        done(what).map(|response| response.body = Body::Put { prev_kv: None })
    });
    find_edit("a wrong version", &[Kind::WrongRead], By::Both, |what| {
        read(what).map(|(kvs, _)| kvs[0].version += 1)
    });
    find_edit("a wrong create revision", &[Kind::WrongRead], By::Both, |what| {
        read(what).map(|(kvs, _)| kvs[0].create_revision -= 1)
    });
    find_edit("a key that a read leaves out", &[Kind::WrongRead], By::Both, |what| {
        let (kvs, count) = read(what)?;
        kvs.remove(0);
        *count -= 1;
        Some(())
    });
    find_edit("a wrong count", &[Kind::WrongRead], By::Both, |what| {
        read(what).map(|(_, count)| *count += 1)
    });
    find_edit("a value that was never written", &[Kind::UnwrittenValue], By::Both, |what| {
        read(what).map(|(kvs, _)| kvs[0].value = "nobody's".to_owned())
    });
    find_edit("a wrong number of deletions", &[Kind::WrongAnswer], By::Both, |what| {
        deletion(what).map(|deleted| *deleted += 1)
    });
    find_edit("the other branch", &[Kind::WrongAnswer], By::Both, |what| {
        txn(what).map(|succeeded| *succeeded = !*succeeded)
    });
    find("swapped revisions", &[Kind::WrongRevision], By::Both, |lines, _| swap_revisions(lines));
    find_edit("a revision out of thin air", &[Kind::ImpossibleRevision], By::Checkers, |what| {
        done(what).map(|response| response.revision = 1 << 40)
    });
    let kinds = [Kind::UnaskedCompaction, Kind::WrongRefusal];
    find_edit("a compaction that was not requested", &kinds, By::Both, |what| {
        read(what).is_some().then(|| refuse(what, Refusal::Compacted))
    });
    find("a future revision that is none", &[Kind::WrongRefusal], By::Both, |lines, random| {
        let latest: Vec<u64> = lines.iter().filter_map(latest_read).collect();
        one(lines, random, |what| {
            let fits = matches!(&*what, What::Return { op, .. } if latest.contains(op));
            fits.then(|| refuse(what, Refusal::FutureRevision))
        })
    });
    let kinds = [Kind::RefusedButDone];
    find_edit("a write that was refused and shows", &kinds, By::Checkers, |what| {
        is_put(what).then(|| refuse(what, Refusal::NotServed { reason: "no leader".to_owned() }))
    });
}

/// The number of a linearizable read that names no revision.
fn latest_read(line: &Line) -> Option<u64> {
    match &line.what {
        What::Invoke { op, request: Request::Range(range), .. } => {
            (!range.serializable && range.revision == 0).then_some(*op)
        }
        _ => None,
    }
}

fn refuse(what: &mut What, refusal: Refusal) {
    let What::Return { outcome, .. } = what else { panic!("no return") };
    *outcome = Outcome::Refused(refusal);
}

/// Swaps the revisions of two acknowledged puts.
fn swap_revisions(lines: &mut [Line]) -> bool {
    let puts: Vec<usize> =
        (0..lines.len()).filter(|index| is_put(&mut lines[*index].what)).collect();
    let number = |line: &Line| match &line.what {
        What::Invoke { op, .. } | What::Return { op, .. } => *op,
        other => panic!("{other:?} is of no operation"),
    };
    // If they overlap, only watches show the swap.
    let invoked = |lines: &[Line], returned: usize| {
        let asks = |line: &&Line| matches!(line.what, What::Invoke { .. });
        let invokes = lines.iter().filter(asks);
        let before = invokes.take_while(|line| number(line) != number(&lines[returned]));
        before.count()
    };
    let Some((first, second)) = puts.iter().find_map(|first| {
        let over = lines[..*first].iter().filter(|line| matches!(line.what, What::Invoke { .. }));
        let over = over.count();
        let second = puts.iter().find(|second| invoked(lines, **second) >= over)?;
        Some((*first, *second))
    }) else {
        return false;
    };
    let revision = |line: &mut Line| done(&mut line.what).unwrap().revision;
    let (one, other) = (revision(&mut lines[first]), revision(&mut lines[second]));
    done(&mut lines[first].what).unwrap().revision = other;
    done(&mut lines[second].what).unwrap().revision = one;
    true
}
