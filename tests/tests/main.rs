//! End-to-end tests of clusters: one test program, so that it is linked once and its tests run in parallel.

mod bad_input;
mod certificates;
mod clean;
mod ctl;
mod etcdctl;
mod images;
mod kubectl;
mod lifecycle;
mod links;
mod own_authority;
mod pods;
mod readme;
mod rootless;
mod services;
mod survival;
