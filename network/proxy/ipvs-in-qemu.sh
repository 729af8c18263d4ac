#!/bin/sh
# Runs the test of the mode ipvs in a virtual machine without a network: for kernels that lack ip_vs.
#
#   cargo test -p proxy --no-run
#   apt-get download linux-image-6.1.0-…-cloud-amd64 && dpkg -x linux-image-*.deb /tmp/kernel
#   KERNEL=/tmp/kernel network/proxy/ipvs-in-qemu.sh
#
# Needs qemu-system-x86_64, busybox-static, ip, nft and ipvsadm, but no root. Exits with 0 if the test passes.
set -eu

program=$(ls -t "$(dirname "$0")"/../../target/debug/build/proxy/*/out/proxy-* | grep 'proxy-[0-9a-f]*$' | head -n 1)
image=$(ls "${KERNEL:=/}"/boot/vmlinuz-* | tail -n 1)
modules=lib/modules/${image##*/vmlinuz-}/kernel

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root/bin" "$root/sbin" "$root/proc" "$root/dev"
for part in net/netfilter net/ipv4/netfilter net/ipv6/netfilter lib/libcrc32c.ko crypto/crc32c_generic.ko \
    drivers/net/veth.ko drivers/net/dummy.ko; do
    (cd "$KERNEL" && if [ -e "$modules/$part" ]; then cp -r --parents "$modules/$part" "$root"; fi)
done
cp "$program" "$root/bin/tests"
for tool in busybox ip nft ipvsadm; do cp "$(PATH=$PATH:/usr/sbin command -v $tool)" "$root/bin"; done
ldd "$root"/bin/* 2>/dev/null | grep -o '/[^ ]*\.so[^ ]*' | sort -u | xargs cp -L --parents -t "$root"
ln -s /bin/busybox "$root/sbin/modprobe"

cat > "$root/init" <<'END'
#!/bin/busybox sh
export PATH=/bin:/sbin
busybox mount -t proc proc /proc
busybox mount -t devtmpfs dev /dev
busybox ln -s /proc/self/fd/0 /dev/stdin
busybox depmod
modprobe -q crc32c_generic
tests --ignored --nocapture ipvs
busybox poweroff -f
END
chmod +x "$root/init"
(cd "$root" && find . | busybox cpio -o -H newc) > "$work/initramfs"

# shellcheck disable=SC2086 # Several words.
qemu-system-x86_64 ${ACCELERATION:--accel tcg -cpu max} -m 1G -nographic -no-reboot -nic none \
    -kernel "$image" -initrd "$work/initramfs" \
    -append 'console=ttyS0 quiet no_timer_check panic=-1' | tee "$work/log"
grep -q ' 1 passed' "$work/log"
