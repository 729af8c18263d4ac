#!/bin/sh
# Runs the tests of containers under cgroup v2, in a virtual machine: for machines that have v1.
#
#   cargo test -p container-runtime --no-run
#   kubelet-lite/runtime/tests/cgroup-v2.sh [TEST-PROGRAM [ARGUMENT...]]
#
# The program defaults to the newest runtime-* of target/debug with the tests of containers. Needs qemu-system-x86_64, Debian's busybox-static
# and a kernel with its modules, but no root. The kernel need not be installed:
#
#   apt-get download linux-image-6.1.0-…-cloud-amd64 && dpkg -x linux-image-*.deb /tmp/kernel
#   KERNEL=/tmp/kernel kubelet-lite/runtime/tests/cgroup-v2.sh
#
# Where /dev/kvm works, ACCELERATION='-enable-kvm -cpu host' makes it fast.
#
# The tests run in the machine's root cgroup; those of limits run again in a cgroup namespace whose root
# has processes, as in a privileged container. Exits with 0 if both pass. Takes some minutes
# without /dev/kvm.
set -eu

target=$(cd "$(dirname "$0")/../../.." && pwd)/target/debug
if [ $# -eq 0 ]; then
    # The newest build; older ones may lie beside it.
    set -- "$(ls -t "$target"/build/container-runtime/*/out/runtime-* | grep 'runtime-[0-9a-f]*$' | head -n 1)"
fi
program=$(realpath "$1")
shift
kernel=${KERNEL:-/}
image=$(ls "$kernel"/boot/vmlinuz-* | tail -n 1)
version=${image##*/vmlinuz-}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root/bin" "$root/sbin" "$root/lib/modules" "$root/proc" "$root/sys" "$root/dev" "$root/tmp" "$root/etc"
cp "$(command -v busybox)" "$root/bin/busybox"
ln -s /bin/busybox "$root/sbin/modprobe"
cp -r "$kernel/lib/modules/$version" "$root/lib/modules/"

# Programs lie where they were built: the tests know their shim by its path.
unshare=$(command -v unshare) # busybox's does not have cgroup namespaces.
for file in "$program" "$target/examples/test-shim" "$unshare" $(ldd "$program" "$unshare" | grep -o '/[^ ]*[^ :]'); do
    mkdir -p "$root$(dirname "$file")"
    cp -L "$file" "$root$file"
done

cat > "$root/tests" <<END
#!/bin/busybox sh
# \$1: where the tests run, \$2: part of their names
$program $* \$2
echo "cgroup-v2: \$1: exit code \$?"
END
cat > "$root/init" <<'END'
#!/bin/busybox sh
# The first root file system cannot be left by pivot_root, which containers need.
/bin/busybox mkdir /new
/bin/busybox mount -t tmpfs -o size=90% root /new
/bin/busybox cp -a /bin /sbin /lib* /usr /etc /dev /tmp /proc /sys /tests /start /[a-z]*/ /new 2>/dev/null
exec /bin/busybox switch_root /new /start
END
cat > "$root/start" <<'END'
#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin:/sbin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
mount -t tmpfs tmp /tmp
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount --make-rshared /
ip link set lo up
depmod
for module in overlay veth bridge nf_tables nft_masq nft_chain_nat; do modprobe $module; done
/tests "root cgroup"
mkdir /sys/fs/cgroup/outer
echo '+cpu +cpuset +memory +pids' > /sys/fs/cgroup/cgroup.subtree_control
sh -c 'echo $$ > /sys/fs/cgroup/outer/cgroup.procs
    exec UNSHARE -m -C sh -c "
        umount /sys/fs/cgroup
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        /tests \"namespace with processes in its root\" limits"'
poweroff -f
END
sed -i "s|UNSHARE|$unshare|" "$root/start"
chmod +x "$root/init" "$root/tests" "$root/start"
(cd "$root" && find . | busybox cpio -o -H newc) > "$work/initramfs"

# shellcheck disable=SC2086 # Several words.
qemu-system-x86_64 ${ACCELERATION:--accel tcg -cpu max} -m 6G -nographic -no-reboot -nic none \
    -kernel "$image" -initrd "$work/initramfs" \
    -append 'console=ttyS0 quiet no_timer_check panic=-1 cgroup_no_v1=all' | tee "$work/log"
[ "$(grep -c 'cgroup-v2: .*: exit code 0' "$work/log")" -eq 2 ]
