# Pods that the stock CNI plug-in ipvlan attaches to the host's link.
modprobe ipvlan
mkdir net.d
echo '{"cniVersion": "1.0.0", "name": "lan", "plugins": [{"type": "ipvlan", "master": "lan",
    "ipam": {"type": "host-local", "subnet": "203.0.113.0/24", "dataDir": "/tmp/ipam"}}]}' > net.d/10-lan.conflist
start_cluster --cni-conf-dir /tmp/net.d
for name in a b; do kubectl run $name --image=coracle/hello:1; done
kubectl wait --for=condition=Ready pod/a pod/b --timeout=90s
address=$(kubectl get pod b -o 'jsonpath={.status.podIP}')
eventually sh -c "kubectl exec a -- wget -qO- $address:8080 | grep 'hello from b at 203.0.113.'"

kill $!
wait $!
[ ! -e "ipam/lan/$address" ]
