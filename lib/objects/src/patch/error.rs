//! Errors of applying a patch.

use super::json::MAX_OPERATIONS;
use crate::bounds::{MAX_BYTES, MAX_VALUES};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// No list of operations. `found` is what there is instead, as Go names it.
    #[error("json: cannot unmarshal {found} into Go value of type []handlers.jsonPatchOp")]
    NoOperations { found: &'static str },
    #[error(
        "Request entity too large: The allowed maximum operations in a JSON patch is \
         {MAX_OPERATIONS}, got {0}"
    )]
    TooManyOperations(usize),
    #[error(
        "the JSON patch copies more than the patched object may hold: the limit is {MAX_BYTES} bytes and {MAX_VALUES} values"
    )]
    TooLarge,
    /// A `test` operation of RFC 6902 failed.
    #[error("operation {operation} of the JSON patch: testing value {path} failed")]
    TestFailed { operation: usize, path: String },
    #[error("operation {operation} of the JSON patch: {name} {path:?}: {problem}")]
    Operation { operation: usize, name: String, path: String, problem: String },
    #[error("a patch must be an object, not {0}")]
    NotAnObject(&'static str),
    /// `map` is the part of the patch, as Go prints it.
    #[error("unknown patch type: {directive} in map: {map} ({path})")]
    UnknownDirective { path: String, directive: String, map: String },
    #[error("map: {map} does not contain declared merge key: {key} ({path})")]
    NoMergeKey { path: String, key: String, map: String },
    #[error("{path}: cannot merge a list of objects without a merge key")]
    NoMergeKeyDeclared { path: String },
    #[error("{path}: expected {expected}, but received {found}")]
    WrongType { path: String, expected: &'static str, found: &'static str },
    #[error("{path}: lists of lists are not supported")]
    ListOfLists { path: String },
    #[error("merging lists cannot yet be specified in the patch ({path})")]
    MergeInList { path: String },
    #[error("invalid patch format of retainKeys: {path}: {key:?} is set, but not listed")]
    RetainKeys { path: String, key: String },
    /// Both lists are as Go prints them.
    #[error(
        "The order in patch list:\n{changes}\n doesn't match $setElementOrder list:\n{order}\n ({path})"
    )]
    ElementOrder { path: String, changes: String, order: String },
}
