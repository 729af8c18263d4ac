//! Runs the procedures of `docs/how-to/store.md` with the commands read from that page.

mod backup;
mod disk;
mod document;
mod etcd;
mod hosts;
mod load;
mod loss;
mod restore;
