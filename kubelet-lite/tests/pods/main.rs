//! Tests of the kubelet with the real apiserver over an in-memory store, in one process.

mod cluster;
mod files;
mod images;
mod lifecycle;
mod logs;
mod node;
mod real;
mod recorder;
mod static_pods;
mod tokens;
