# The first process of the machine that in-qemu starts.
[ $$ = 1 ] || { echo "run tests/network/in-qemu instead" >&2; exit 2; }
/bin/busybox --install -s /bin
export PATH=/bin:/sbin HOME=/tmp KUBECONFIG=/tmp/n1/admin.kubeconfig
/bin/mkdir /proc /sys /dev /tmp /run /etc /var
/bin/mount -t proc proc /proc
set -e
trap 'tail -n 15 /tmp/*.log || true; poweroff -f' EXIT
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount --make-rshared /
ln -s /run /var/run
ln -s /proc/self/fd/0 /dev/stdin
touch /etc/resolv.conf /etc/hosts
depmod
modprobe -q crc32c_generic || true # Built into some kernels.
modprobe overlay
modprobe br_netfilter
cd /tmp

ip() { /bin/ip "$@"; }
in_n2() { nsenter -n/run/netns/n2 "$@"; }
# shows TEXT COMMAND...: waits until the command prints the text.
shows() {
    text=$1 && shift
    for _ in $(seq 40); do "$@" > last.log 2>&1 && grep -- "$text" last.log && return; sleep 3; done
    return 1
}

hostname n1
ip netns add n2
ip link add eth0 up type veth peer name eth0 netns n2
host() { printf 'link set lo up\nlink set eth0 up\naddress add 192.0.2.%s/24 dev eth0\nroute add default via 192.0.2.254\n' "$1"; }
host 1 | ip -batch -
host 2 | in_n2 /bin/ip -batch -
coracle up --data-dir=n1 --runtime=containers --cluster-cidr=10.244.0.0/16,fd00::/56 > n1.log 2>&1 &
up=$!
shows 'ready in' cat n1.log
coracle token create --print-kubeconfig --kubeconfig $KUBECONFIG | sed s/127.0.0.1/192.0.2.1/ > join
in_n2 coracle kubelet --runtime=containers --hostname-override=n2 --root-dir=n2 --subnet-file=n2.env \
    --kubeconfig=conf --bootstrap-kubeconfig=join > n2.log 2>&1 &
shows MTU=1450 cat /run/flannel/subnet.env

for node in n1 n2; do
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $node, labels: {at: $node}},
 spec: {nodeName: $node, containers: [{name: c, image: 'coracle/hello:1'}]}}"
done > objects
cat >> objects <<END
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {at: n2}, ports: [{port: 8080}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-flannel, name: kube-flannel-cfg}, data: {net-conf.json:
 '{"Network": "10.244.0.0/16", "Backend": {"Type": "wireguard", "PSK": "$(wg genpsk)"}}'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kube-proxy}, data: {config.conf:
 "apiVersion: kubeproxy.config.k8s.io/v1alpha1\\nkind: KubeProxyConfiguration\\nmode: ipvs"}}
END
apply() { kubectl apply --server-side --force-conflicts --validate=false -f "$1"; }
apply objects
shows MTU=1420 cat /run/flannel/subnet.env
shows '-> 10.244.1.2:8080' ipvsadm -Ln
shows 'hello from n2' kubectl exec n1 -- curl http://web:8080
pod=$(ls /run/netns/"$(ip link | grep -o 'cora-....' | head -n 1)"-*)
pings() {
    for address in 10.244.1.2 fd00:0:0:1::2; do
        shows "$1 packets received" sh -c "nsenter -n$pod ping -c 1 -W 3 -s 4000 $address; true"
    done
}
pings 1
in_n2 /bin/ip link delete flannel-wg # It comes back with another key.
pings 1
wg show
[ "$(wg show flannel-wg peers)" = "$(in_n2 wg show flannel-wg public-key)" ]
echo '---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: none}, spec: {podSelector: {}}}' | apply -
pings 0

kill $up
wait $up
if (ip link; ipvsadm -Ln; nft list tables) | grep 'flannel\|kube\|cora\|TCP'; then exit 1; fi
echo passed
