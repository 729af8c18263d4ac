# The probe of differential.rs: prints a process's view of its container, one `key=value` a line.
# It runs in Debian's busybox, whose shell finds the applets without links.

# Prints `allowed`, or the reason why a command fails.
outcome() {
    if error=$(/busybox "$@" 2>&1); then echo allowed; else echo "${error##*: }"; fi
}

awk '/^(Uid|Gid|Cap...|NoNewPrivs|Seccomp|Umask):/ {
    key = $1; sub(/:/, "", key); sub(/^[^:]*:\t/, ""); gsub(/\t/, " "); print key "=" $0
}' /proc/self/status
echo Groups=$(sed -n 's/^Groups://p' /proc/self/status | xargs -n 1 | sort -nu)
# The list has one more, which is the directory being read.
echo descriptors=$(/busybox ls /proc/self/fd)
echo "oom_score_adj=$(cat /proc/self/oom_score_adj)"
awk -F '  +' 'NR > 1 { print "rlimit.soft:" $1 "=" $2; print "rlimit.hard:" $1 "=" $3 }' /proc/self/limits

for link in /proc/$$/ns/*; do
    case "$HOST_NAMESPACES" in
    *"$(readlink "$link")"*) echo "namespace:${link##*/}=host" ;;
    *) echo "namespace:${link##*/}=own" ;;
    esac
done
# The default seccomp profile refuses it.
echo "unshare=$(outcome unshare -U /busybox true)"

# Masked and read-only paths are mounts too. Of several mounts at one point, the last is in effect.
awk '{
    point = $5; flags[point] = ""; shares[point] = "private"
    count = split($6, options, ",")
    for (i = 1; i <= count; i++)
        if (options[i] ~ /^(ro|nosuid|nodev|noexec)$/) flags[point] = flags[point] " " options[i]
    for (i = 7; $i != "-"; i++)
        if ($i ~ /^shared/) shares[point] = "shared"
    types[point] = $(i + 1)
    if (point ~ /^\/proc\//) types[point] = types[point] " " $4
    if (point ~ /^\/dev(\/pts|\/shm)?$/) types[point] = types[point] " " $NF
}
END {
    for (point in types) {
        print "mount.type:" point "=" types[point]
        print "mount.flags:" point "=" substr(flags[point], 2)
        print "mount.propagation:" point "=" shares[point]
    }
}' /proc/self/mountinfo
for volume in /volumes/*; do
    if test -e "$volume"; then stat -c 'volume:%n=%u:%g %a' "$volume"; fi
done

# Other tests add loop devices to the host meanwhile.
stat -c 'dev:%n=%F %t:%T %a' $(find /dev -xdev ! -type l ! -type d ! -name 'loop[0-9]*')
stat -c 'dev.directory:%n=%a' $(find /dev -xdev -type d)
for link in $(find /dev -xdev -type l); do echo "dev:$link=$(readlink "$link")"; done
# Major 60 is for local use and has no driver: an open that is let through reaches nothing.
for kind in b c; do
    made=$(outcome mknod /dev/marker $kind 60 0)
    echo "device.mknod:$kind=$made"
    if test "$made" = allowed; then
        echo "device.open:$kind=$(outcome dd if=/dev/marker count=0)"
        rm /dev/marker
    fi
done

cd /sys/fs/cgroup
if test -e devices/devices.list; then
    awk '{ print "device.rule:" $1 " " $2 "=" $3 }' devices/devices.list
fi
for file in memory.max memory.swap.max memory.oom.group cpu.max cpu.weight pids.max \
    memory/memory.limit_in_bytes memory/memory.memsw.limit_in_bytes \
    cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us cpu/cpu.shares pids/pids.max; do
    if test -e $file; then echo "cgroup:$file=$(cat $file)"; fi
done
for file in cgroup.procs memory/cgroup.procs cpu/cgroup.procs pids/cgroup.procs devices/cgroup.procs; do
    if test -e $file; then echo "cgroup.member:$file=$(grep -cx $$ $file)"; fi
done

echo end=reached
if test "$1" = stay; then
    trap exit TERM
    sleep 3600 &
    wait
fi
