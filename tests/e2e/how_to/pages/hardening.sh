as_admin
serve 'coracle server'
# The agent's host is a network namespace.
ip netns add agent
ip link add agent0 type veth peer eth0 netns agent
ip link set agent0 master host0 up
printf '%s\n' 'link set lo up' 'link set eth0 up' 'address add 198.51.100.2/24 dev eth0' 'route add default via 198.51.100.1' |
    ip -n agent -batch -
before 'coracle agent' 'cp data/agent-token .'
replace 'coracle agent' 'nsenter --net=/run/netns/agent coracle agent --data-dir agent --node-name host-2'
replace 10.0.0.1 198.51.100.1
serve 'coracle agent' hardened:
run '--hardened'
prints ' Ready' 'kubectl get node host-2'
prints restricted '! kubectl run web --image coracle/hello:1'
