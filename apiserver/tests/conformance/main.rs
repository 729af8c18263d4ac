//! Tests of the API through the router, over a store in memory, without sockets.

mod faulty_store;
mod harness;
mod servers;

mod admission;
mod answers;
mod authorization;
mod bounds;
mod certificates;
mod chain;
mod custom_resources;
mod damage;
mod deletion;
mod dry_run;
mod encodings;
mod extensions;
mod full_store;
mod guards;
mod jobs;
mod listener;
mod lists;
mod logging;
mod memory;
mod metrics;
mod network_view;
mod protobuf;
mod resources;
mod reviews;
mod security;
mod services;
mod stored_by_others;
mod subresources;
mod watches;
mod websockets;
mod writes;
mod yaml;
