//! Commands for revocation in the database and revocation lists.

pub(crate) mod crl;
pub(crate) mod gencrl;
pub(crate) mod revoke;
