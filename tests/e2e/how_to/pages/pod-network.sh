as_admin
serve up
run '--cluster-cidr'
kubectl run web --image coracle/hello:1
prints fd00:10:244: 'kubectl get pod web -o jsonpath={.status.podIPs}'
stop
coracle rm --force
mkdir -p /etc/cni/net.d
echo '{"cniVersion": "1.0.0", "name": "own", "type": "coracle", "subnet": "10.99.0.0/24"}' >/etc/cni/net.d/10-own.conf
replace 'coracle up' "coracle up --cni-bin-dir $HOME/tools"
serve up
run '--cni-conf-dir'
kubectl run web --image coracle/hello:1
prints 10.99.0. 'kubectl get pod web -o wide'
