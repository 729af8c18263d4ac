//! The signal on which the store's members erase overwritten values from their files.

use store_contract::{
    Compare, CompareResult, CompareTarget, KeyRange, PutRequest, RequestOp, Store, Txn,
};

/// The key in the store, beside the objects, with the progress of the last rewrite.
pub const REWRITE_KEY: &str = "encryption_rewrite_key";
/// Its value after a rewrite. No object has a former key from the revision of that write on.
pub const REWRITE_DONE: &str = "done";
/// Its value during a rewrite.
pub const REWRITE_BEGUN: &str = "begun";

/// Lets the store's members erase from their files what has been overwritten. A rewrite that is under way does so at
/// its end.
pub async fn order_erasure(store: &dyn Store) -> Result<(), store_contract::Error> {
    let is_begun = Compare {
        range: KeyRange::single(REWRITE_KEY),
        result: CompareResult::Equal,
        target: CompareTarget::Value(REWRITE_BEGUN.into()),
    };
    let done =
        PutRequest { key: REWRITE_KEY.into(), value: REWRITE_DONE.into(), ..PutRequest::default() };
    store
        .txn(Txn {
            compare: vec![is_begun],
            success: Vec::new(),
            failure: vec![RequestOp::Put(done)],
        })
        .await
        .map(drop)
}
