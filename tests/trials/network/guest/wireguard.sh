# Two hosts of `coracle network` with the back end wireguard.
inside() { name=$1 && shift && nsenter -n/run/netns/"$name" "$@"; }

for name in n1 n2 pod1 pod2; do ip netns add $name; done
ip link add eth0 netns n1 type veth peer name eth0 netns n2
for n in 1 2; do
    printf 'link set lo up\nlink set eth0 up\naddress add 192.0.2.%s/24 dev eth0\n' $n | inside n$n /bin/ip -batch -
done
url=http://192.0.2.1:2379
inside n1 coracle store --data-dir=store --log-level=error --listen-client-urls=$url --advertise-client-urls=$url > store.log 2>&1 &
configure() {
    eventually inside n1 coracle ctl --endpoints=$url --dial-timeout=60s --command-timeout=60s put /coreos.com/network/config \
        '{"Network": "10.5.0.0/16", "EnableIPv6": true, "IPv6Network": "fd00::/56", "Backend": {'"$1"'}}'
}
configure '"Type": "wireguard", "PSK": "'"$(wg genpsk)"'"'
for n in 1 2; do
    inside n$n coracle network --iface=eth0 --etcd-endpoints=$url --subnet-file=n$n.env > n$n.log 2>&1 &
    eventually grep MTU=1420 n$n.env
    echo '{"cniVersion": "1.0.0", "name": "'n$n'", "subnetFile": "'n$n.env'"}' |
        inside n$n env CNI_COMMAND=ADD CNI_CONTAINERID=c CNI_IFNAME=eth0 CNI_NETNS=/run/netns/pod$n coracle
done

# Large packets of both families pass through this interface.
pings() {
    for address in 10.5.2.2 fd00:0:0:2::2; do
        eventually inside n1 sh -c "/bin/ip route get $address | grep $1"
        eventually inside pod1 ping -c 1 -W 3 -s 4000 $address
        echo "$address answers through $1"
    done
}
pings flannel-wg
inside n2 /bin/ip link delete flannel-wg # It comes back with another key.
pings flannel-wg
inside n1 wg show
[ "$(inside n1 wg show flannel-wg peers)" = "$(inside n2 wg show flannel-wg public-key)" ]
configure '"Type": "vxlan"'
pings flannel.1
[ -z "$(inside n1 wg show)" ]
