# shellcheck shell=sh
# WireGuard between a server and an agent behind NAT, whose router forwards WireGuard's port.
inside() { name=$1 && shift && nsenter -n/run/netns/"$name" "$@"; }

for name in server router home; do ip netns add $name; done
ip link add eth0 netns server type veth peer name wan netns router
ip link add eth0 netns home type veth peer name lan netns router
attach() { printf 'link set lo up\nlink set %s up\naddress add %s/24 dev %s\n' "$2" "$3" "$2" | inside "$1" /bin/ip -batch -; }
attach server eth0 192.0.2.1
attach router wan 192.0.2.2
attach router lan 192.168.7.1
attach home eth0 192.168.7.2
inside server /bin/ip route add default via 192.0.2.254
inside home /bin/ip route add default via 192.168.7.1
inside router sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
inside router nft -f - <<'END'
table ip home {
    chain out { type nat hook postrouting priority 100; oifname "wan" masquerade; }
    chain in { type nat hook prerouting priority -100; iifname "wan" udp dport 51820 dnat to 192.168.7.2; }
}
END

export KUBECONFIG=/tmp/server/admin.kubeconfig
stock=$(command -v kubectl)
kubectl() { inside server "$stock" "$@"; }
echo 'flannel-backend: wireguard-native' > k3s.yaml
inside server coracle server --config k3s.yaml --disable=traefik,servicelb --node-name server --data-dir server > server.log 2>&1 &
eventually grep '^ready' server.log
inside home coracle agent --server https://192.0.2.1:6443 --token-file server/agent-token --node-name home \
    --node-external-ip 192.0.2.2 --data-dir home > home.log 2>&1 &
eventually kubectl wait --for=condition=Ready node/home
pod near 'nodeName: server,'
pod far 'nodeName: home,'

inside server wg show flannel-wg endpoints | grep 192.0.2.2:51820
for pair in near:far far:near; do
    address=$(kubectl get pod "${pair#*:}" -o 'jsonpath={.status.podIP}')
    eventually kubectl exec "${pair%:*}" -- wget -qO- "$address:8080"
    grep "hello from ${pair#*:}" last.log
done
