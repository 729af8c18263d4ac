//! The refusal of each call of `linux.rs`, on other systems.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::path::Path;

use rustix::fs::OFlags;
use rustix::io::{Errno, Result};
use rustix::path::Arg;

use super::{Mounting, Within};

pub fn mount(_: &Path, _: Mounting<'_>) -> nix::Result<()> {
    Err(nix::Error::ENOSYS)
}

pub fn detach(_: &Path) -> nix::Result<()> {
    Err(nix::Error::ENOSYS)
}

pub fn look(_: impl AsFd, _: impl Arg, _: OFlags) -> Result<File> {
    Err(Errno::NOSYS)
}

pub fn look_within(_: &File, _: impl Arg, _: OFlags, _: Within) -> Result<File> {
    Err(Errno::NOSYS)
}

pub fn open_within(_: &File, _: impl Arg, _: OFlags, _: Within) -> Result<File> {
    Err(Errno::NOSYS)
}

pub fn set_group(_: &File, _: u32) -> io::Result<()> {
    Err(Errno::NOSYS.into())
}

pub fn watch(_: &Path) -> io::Result<OwnedFd> {
    Err(Errno::NOSYS.into())
}

pub fn receive(_: &impl AsRawFd, _: &mut [u8]) -> io::Result<(usize, Option<OwnedFd>)> {
    Err(Errno::NOSYS.into())
}

pub fn clone_file(_: &File, _: &File) -> io::Result<()> {
    Err(Errno::NOSYS.into())
}

pub fn copy_range(_: &File, _: u64, _: &File, _: u64, _: u64) -> io::Result<u64> {
    Err(Errno::NOSYS.into())
}

pub fn is_in_memory(_: &File) -> bool {
    false
}
