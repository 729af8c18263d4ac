//! The declaration of a setting: one field of a struct that derives [`Declared`].
//!
//! ```text
//! /// A further port for the listeners of Gateways; may be repeated
//! #[arg(long, value_name = "P", requires = "gateway")]
//! #[setting(scope = Machine, topic = Network)]
//! pub gateway_port: Vec<NonZeroU16>,
//! ```
//!
//! `#[arg]`, `#[command]` and `#[group]` mean what they mean in clap's derive. `#[setting]` has the properties
//! below, and on a struct it holds for all fields. A setting without a scope or a topic does not compile.
//!
//! | property | meaning |
//! |---|---|
//! | `scope` | the [`Scope`]: which process of a cluster with several real nodes gets the setting |
//! | `topic` | the [`Topic`] under which the help lists it |
//! | `common(…)` | each [`Page`] of help that shows it first, and without `--help-all` |
//! | `effect` | the [`Effect`], if that does not end with the first start that lacks the setting |
//! | `protects` | it is a protection, which `up` keeps until the user names it |
//! | `protects_unless(…)` | the same, except with one of these values |
//! | `address` | the kind of [`Address`] at which it has clients find the cluster, and which a copy does not inherit |
//! | `for_other_hosts` | it has no use but for other hosts, so with it `up` listens on all addresses by default |
//! | `value_type` | the [`ValueType`] in the schema, if the field's type suggests another |
//! | `value_aliases(…)` | the words that it takes beside those in its `value_name`, for the schema |
//! | `opposite` | the switch that `=false` turns on, if leaving this one out does not mean "no" |
//! | `node_path` | its path lies within an isolated node, so nothing of the machine is mounted for it |
//! | `adds_to_file` | its flags add to a file's items, instead of replacing them |
//! | `file` | its own field in `coracle.yaml`, such as `One("addons.ingress")`; see `FileField` |
//! | `ignored_in_tests` | a test cluster warns that it has no effect, instead of refusing it |
//! | `no_export_flag` | `coracle export` has it in another form than a flag, or does not need it |
//! | `agent_name` | the name under which an agent records this flag of the kubelet, if no field has that name |

mod flag;
mod group;
mod help;
mod outline;
mod setting;

pub(crate) use settings_macros::Declared;

pub(crate) use self::flag::{FlagOption, list, optional, required};
pub use self::group::{Declared, Group};
pub(crate) use self::group::{Member, find};
pub use self::help::{Page, Topic};
pub(crate) use self::outline::{FileField, outlines};
pub use self::setting::{Address, Declaration, Effect, Scope, ValueType};
pub(crate) use self::setting::{Arity, Protection};
