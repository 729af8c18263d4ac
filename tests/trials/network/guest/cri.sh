# A node with containerd under cgroup v2.
driver=${driver:-cgroupfs} runtime=cri
mkdir -p /run/cni/bin
ln -s /usr/lib/cni/loopback /usr/lib/cni/portmap /run/cni/bin
cat > containerd.toml <<END
version = 2
root = "/tmp/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "coracle/hello:1"
cni = {bin_dir = "/run/cni/bin", conf_dir = "/run/cni/net.d"}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {SystemdCgroup = $([ $driver = systemd ] && echo true || echo false)}
END
containerd --config containerd.toml > containerd.log 2>&1 &
coracle image --data-dir images export coracle/hello:1 hello.tar
eventually ctr -n k8s.io images import hello.tar
start_cluster --cgroup-driver $driver --cri-cni-conf-dir /run/cni/net.d --cri-cni-bin-dir /run/cni/bin
cluster=$!

# The sandbox has the image's server.
sleeps='command: [sleep, "3600"],'
pod limited '' "$sleeps resources: {limits: {memory: 64Mi, cpu: 500m}},"
expect limited 'cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max' "$(printf '67108864\n50000 100000')"
group=$(sed 's/^0:://' "/proc/$(pgrep -f '^sleep 3600')/cgroup")
echo "cgroup: $group"
case $driver:$group in
    systemd:/coracle.slice/coracle-pod*.slice/*.scope) systemctl daemon-reload ;; # The limits outlast it.
    cgroupfs:*/pod*) ;;
    *) false ;;
esac
whole=/sys/fs/cgroup${group%/*}
[ "$(cat "$whole/memory.max" "$whole/cpu.max")" = "$(printf '67108864\n50000 100000')" ]

kubectl patch pod limited --subresource resize -p '{"spec":{"containers":[{"name":"c","resources":
    {"requests":{"memory":"96Mi"},"limits":{"memory":"96Mi"}}}]}}'
eventually grep -x 100663296 "/sys/fs/cgroup$group/memory.max"
eventually grep -x 100663296 "$whole/memory.max"
eventually sh -c 'kubectl top pod limited | grep "^limited .*Mi"'

pod greedy 'restartPolicy: Never,' 'command: [sh, -c, "until test -e /go; do sleep 1; done; all=$(cat /dev/urandom)"],
    resources: {limits: {memory: 32Mi}},'
kubectl exec greedy -- touch /go || true
kubectl wait pod/greedy '--for=jsonpath={.status.containerStatuses[0].state.terminated.reason}=OOMKilled' --timeout=90s

kubectl delete pod limited greedy
eventually test ! -e "$whole"
[ $driver = cgroupfs ] || eventually sh -c '! ls -R /run/systemd | grep coracle-pod'
kill $cluster
wait $cluster
[ -z "$(ctr -n k8s.io containers list -q)" ]
