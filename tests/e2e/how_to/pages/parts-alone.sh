as_admin
printf 'apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n' >scheduler.yaml
replace FILE "$ADMIN"
replace 'coracle up' 'coracle up --no-proxy'
serve 'coracle up'
serve 'coracle controller-manager' INFO
serve 'coracle scheduler' INFO
run '--no-scheduler'
kubectl create deployment web --image coracle/hello:1
kubectl create service nodeport web --tcp 8080 --node-port 30080
available web
replace FILE "$ADMIN"
serve proxy INFO
run 'coracle proxy'
prints 'hello from' 'curl -sS -m 5 198.51.100.1:30080'
stop

needs dig
printf '. {\n hosts {\n 192.0.2.7 wiki.example\n }\n}\n' >Corefile
serve dns :53
run 'coracle dns'
prints 192.0.2.7 'dig @127.0.0.1 wiki.example'

coracle up -d --cluster other --runtime hollow --kubeconfig kubelet.conf
export KUBECONFIG=$HOME/kubelet.conf
prints / "kubectl get node host-1 -o 'jsonpath={.spec.podCIDR}'"
subnet=$(kubectl get node host-1 -o 'jsonpath={.spec.podCIDR}')
kubectl create namespace kube-flannel
kubectl -n kube-flannel create configmap kube-flannel-cfg \
    --from-literal 'net-conf.json={"Network": "10.0.0.0/8", "Backend": {"Type": "host-gw"}}'
mkdir plugins
replace /opt/cni/bin plugins
replace --ip-masq '--ip-masq --log-level debug'
serve 'coracle network' DEBUG
run 'coracle network'
prints coracle 'cat /etc/cni/net.d/*'
prints "FLANNEL_SUBNET=${subnet%.*}.1/" 'cat /run/flannel/subnet.env'
prints flannel.alpha.coreos.com/public-ip 'kubectl get node host-1 -o yaml'
needs jq nft
prints 10.0.0.0/8 'nft list ruleset | grep masquerade'
ip netns add pod
jq '.plugins[0] + {cniVersion, name}' /etc/cni/net.d/* |
    CNI_COMMAND=ADD CNI_CONTAINERID=pod CNI_NETNS=/run/netns/pod CNI_IFNAME=eth0 CNI_PATH=plugins plugins/coracle
prints "inet ${subnet%.*}." 'ip -n pod address show eth0'
