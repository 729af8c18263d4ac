//! Requests and values that many tests use.

pub(crate) mod values;

pub(crate) use store_state::testing::*;

/// Sends requests a hundred at a time. With thousands at once, the last would time out on a slow machine.
pub(crate) async fn in_batches(mut requests: Vec<impl Future>) {
    while !requests.is_empty() {
        let rest = requests.split_off(requests.len().min(100));
        futures::future::join_all(std::mem::replace(&mut requests, rest)).await;
    }
}
