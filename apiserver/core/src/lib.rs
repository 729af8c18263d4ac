//! The path of an ordinary get, list, watch or write through the API server. It is optimized for speed, which doubles
//! the time to compile it, so other code belongs in the crate `apiserver`, which assembles these parts.
//!
//! Imports run downwards through these floors:
//!
//! | floor | modules |
//! |---|---|
//! | handlers | `listener`, `chain`, `rest` |
//! | their shared state | `call`, `state`, `watch`, `filter`, `authn`, `authz`, `audit`, `flow_control` |
//! | objects | `registry`, `journal`, `admission`, `kinds`, `api_service`, `table`, `cache` |
//! | types | `permission`, `negotiation`, `encryption`, `response`, `request`, `expiry`, `intercept` |
//!
//! A request reaches `apiserver` through [`auxiliary::AuxiliaryHandlers`], [`registry::DynamicAdmission`],
//! [`permission::Authorizer`], [`encryption::Keyring`] and [`cache::Decrypt`]. The registry's writes return boxed
//! futures, so that `apiserver` does not compile them again.

pub mod admission;
pub mod api_service;
pub mod audit;
pub mod authn;
pub mod authz;
pub mod auxiliary;
pub mod cache;
pub mod call;
pub mod chain;
pub mod clock;
pub mod compaction;
pub mod encryption;
mod expiry;
mod filter;
pub mod flow_control;
pub mod intercept;
pub mod journal;
pub mod kinds;
pub mod kubelet;
pub mod listener;
pub mod metrics;
pub mod negotiation;
pub mod parts;
pub mod permission;
pub mod registry;
pub mod request;
pub mod response;
mod rest;
pub mod state;
pub mod table;
pub mod tokens;
mod watch;
pub mod websocket;
