# RuntimeDefault: no mounts, no writes to the kernel's settings, no reach beyond other containers.
profile coracle-default flags=(attach_disconnected,mediate_deleted) {
  capability,
  file,
  network,
  unix,
  umount,
  signal (receive),
  signal (send) peer=coracle-default,
  ptrace (readby,tracedby),
  ptrace (read,trace) peer=coracle-default,

  # The kernel's ciphers have been a way out of containers, and no network namespace stops the way to the hypervisor.
  deny network alg,
  deny network vsock,

  deny mount,
  # Only the directories of processes, whose names are numbers, take writes.
  deny /proc/* w,
  deny /proc/[^0-9/]*/** w,
  deny /proc/{kcore,sysrq-trigger} rwklx,
  # Only /sys/fs/cgroup does.
  deny /sys/{[^f/],f[^s/],fs[^/]}*/** wklx,
  deny /sys/fs/{[^c/],c[^g/],cg[^r/]}*/** wklx,
  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,
}
