//! Integration tests of the `coracle` binary: one test program, so that it is linked once and its tests
//! run in parallel. Tests of whole clusters through stock kubectl are in the crate `tests`.

mod apiserver_command;
mod command_line;
mod commit;
mod defining_uses;
mod envtest;
mod etcd_pki;
mod etcdctl;
mod hostile;
mod kubectl;
mod member;
mod rotation;
mod store_command;
mod store_how_to;
