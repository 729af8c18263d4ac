//! Tests of the kubelet with the real apiserver over an in-memory store, in one process.

mod cluster;
mod csi;
mod devices;
mod eviction;
mod extremes;
mod files;
mod guards;
mod hollow;
mod images;
mod lifecycle;
mod logs;
mod mock_plugin;
mod node;
mod post_start;
mod real;
mod recorder;
mod resize;
mod resolver;
mod static_pods;
mod tokens;
