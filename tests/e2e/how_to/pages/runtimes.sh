needs runc containerd ctr
as_admin
program runc "echo \"\$*\" >>'$HOME/runc.log'; exec '$(command -v runc)' \"\$@\""
serve up
run '--oci-runtime'
kubectl run web --image coracle/hello:1
pod_ready web
container=$(kubectl get pod web -o 'jsonpath={.status.containerStatuses[0].containerID}')
grep -E " (create|run) .*${container#*://}" runc.log
stop
coracle rm --force
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
END
start 'successfully booted' 'containerd --config containerd.toml'
mkdir plugins
ln -s "$CNI_PATH"/{loopback,portmap} plugins
replace 'coracle up' "coracle up --cri-cni-bin-dir $HOME/plugins"
serve 'coracle up'
run '--runtime cri'
prints containerd:// 'kubectl get nodes -o wide'
prints coracle/hello:1 'ctr --namespace k8s.io images ls'
