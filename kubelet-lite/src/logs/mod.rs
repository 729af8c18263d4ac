//! Container logs: CRI lines (`line`), query options (`options`), filtering (`filter`), the last
//! lines of a file (`tail`), and the response stream (`stream`).

pub mod filter;
pub mod line;
pub mod options;
pub mod stream;
pub mod tail;
