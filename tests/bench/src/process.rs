//! Measured processes: their memory and CPU time from `/proc`, and ports for them.

use std::time::Duration;

use anyhow::Context;

/// One MiB in bytes.
const MIB: f64 = 1024.0 * 1024.0;

fn status_field(pid: u32, field: &str) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find(|line| line.starts_with(field)).context("no such field")?;
    let kib: f64 = line.split_whitespace().nth(1).context("a value")?.parse()?;
    Ok(kib * 1024.0 / MIB)
}

/// Resident memory now, in MiB.
pub fn resident(pid: u32) -> anyhow::Result<f64> {
    status_field(pid, "VmRSS:")
}

/// Resident memory without the pages of files, in MiB.
pub fn own(pid: u32) -> anyhow::Result<f64> {
    Ok(status_field(pid, "RssAnon:")? + status_field(pid, "RssShmem:")?)
}

/// Peak resident memory since start or the last reset, in MiB.
pub fn peak(pid: u32) -> anyhow::Result<f64> {
    status_field(pid, "VmHWM:")
}

/// Resets the peak to the present value.
pub fn reset_peak(pid: u32) -> anyhow::Result<()> {
    Ok(std::fs::write(format!("/proc/{pid}/clear_refs"), "5")?)
}

/// CPU time used so far, user and system.
pub fn cpu(pid: u32) -> anyhow::Result<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The command name, in parentheses, may contain spaces.
    let (_, fields) = stat.rsplit_once(')').context("malformed stat")?;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let ticks = fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
    let per_second = nix::unistd::sysconf(nix::unistd::SysconfVar::CLK_TCK)?.unwrap_or(100);
    Ok(Duration::from_secs_f64(ticks as f64 / per_second as f64))
}

pub fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    let bound: Vec<_> =
        (0..count).map(|_| std::net::TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
    bound.iter().map(|socket| Ok(socket.local_addr()?.port())).collect()
}
