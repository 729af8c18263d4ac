//! End-to-end tests of clusters: one test program, so that it is linked once and its tests run in parallel.

mod admission;
mod bad_input;
mod certificates;
mod clean;
mod ctl;
mod custom_resources;
mod dns;
mod etcdctl;
mod images;
mod kubectl;
mod lifecycle;
mod links;
mod node_features;
mod own_authority;
mod pod_network;
mod pods;
mod readme;
mod rootless;
mod security;
mod servers;
mod services;
mod streams;
mod survival;
mod workloads;
