# A node with AppArmor, swap, user namespaces under cgroup v2, and the kernel's NFS server.
modprobe zram num_devices=2
echo 1G > /sys/block/zram0/disksize
mkswap /dev/zram0
swapon /dev/zram0
# Linux 6.1 cannot map the ids of a tmpfs.
echo 1G > /sys/block/zram1/disksize
mkfs.ext4 -q /dev/zram1
modprobe crc32c_generic
mkdir data
mount -t ext4 /dev/zram1 data
rmdir data/lost+found
echo 'profile no-tmp flags=(attach_disconnected) { file, network, signal, deny /tmp/** w, }' | apparmor_parser --skip-cache
start_cluster --swap-behavior LimitedSwap
cluster=$!

pod default 'securityContext: {appArmorProfile: {type: RuntimeDefault}},'
expect default 'cat /proc/1/attr/current /proc/self/attr/current | grep -c "coracle-default (enforce)"' 2
pod local 'securityContext: {appArmorProfile: {type: Localhost, localhostProfile: no-tmp}},'
expect local 'touch /tmp/file 2>&1 | grep -c "Permission denied"; touch /file; echo $?' "$(printf '1\n0')"

pod burstable '' 'resources: {requests: {memory: 256Mi}},'
memory=$(kubectl get node guest -o 'jsonpath={.status.capacity.memory}')
swap=$(kubectl exec burstable -- cat /sys/fs/cgroup/memory.swap.max)
share=$((256 * 1024 * 1024 * 1024 / ${memory%Ki} * 1024))
echo "swap: $swap of $share"
[ $((swap * 100 / share)) -ge 99 ]
[ "$swap" -le $share ]
expect default 'cat /sys/fs/cgroup/memory.swap.max' 0

# Without the volume of its token, which is a tmpfs.
pod users 'hostUsers: false, automountServiceAccountToken: false,' 'resources: {limits: {memory: 64Mi}},'
expect users 'grep -c " 65536" /proc/self/uid_map; cat /sys/fs/cgroup/memory.max' "$(printf '1\n67108864')"

modprobe nfsd
mkdir -p /var/lib/nfs /run/export
mount -t nfsd nfsd /proc/fs/nfsd
mount -t tmpfs export /run/export
[ -e /sbin/mount.nfs ] || cp "$(command -v mount.nfs)" /sbin/
touch /var/lib/nfs/etab
exportfs -i -o rw,fsid=0,no_root_squash,no_subtree_check 192.0.2.1:/run/export
echo 10 > /proc/fs/nfsd/nfsv4gracetime
rpc.mountd --no-nfs-version 2 --no-nfs-version 3
rpc.nfsd --no-nfs-version 3
pod nfs 'volumes: [{name: v, nfs: {server: 192.0.2.1, path: /}}],' 'volumeMounts: [{name: v, mountPath: /v}],'
expect nfs 'echo kept >/v/file; grep -c " /v nfs4 " /proc/mounts' 1
kubectl delete pod nfs
eventually sh -c '! grep kubernetes.io~nfs /proc/mounts'
[ "$(cat /run/export/file)" = kept ]

kill $cluster
wait $cluster
