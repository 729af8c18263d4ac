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

  deny mount,
  deny /proc/* w,
  deny /proc/{acpi,bus,driver,fs,irq,scsi,sys}/** w,
  deny /proc/{kcore,sysrq-trigger} rwklx,
  deny /sys/{block,bus,class,dev,devices,kernel,module,power}/** wklx,
  deny /sys/fs/[^c]*/** wklx,
  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,
}
