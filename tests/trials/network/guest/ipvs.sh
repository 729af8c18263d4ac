# A whole cluster with containers under cgroup v2, switched to the mode ipvs while it runs.
start_cluster
kubectl create deployment hello --image=coracle/hello:1 --replicas=2
kubectl create service nodeport hello --tcp=80:8080 --node-port=30080
eventually kubectl exec deployment/hello -- wget -qO- hello

kubectl -n kube-system get configmap kube-proxy -o yaml | sed 's/mode: .*/mode: ipvs/' | kubectl replace --validate=false -f -
eventually sh -c 'ipvsadm -Ln | grep :8080'
# Round robin reaches both pods, the caller included.
both() { [ "$("$@" | sort -u | grep -c 'hello from')" = 2 ]; }
eventually both kubectl exec deployment/hello -- sh -c 'wget -qO- hello; wget -qO- hello'
eventually both sh -c 'wget -qO- 192.0.2.1:30080; wget -qO- 192.0.2.1:30080'
for port in 80 30080; do eventually sh -c "ipvsadm -Ln --stats | grep -E ':$port +[1-9]'"; done

kill $!
wait $!
[ -z "$(ipvsadm -Sn; nft list tables; ip link | grep ipvs)" ]
