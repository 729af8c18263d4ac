# `init` writes /etc/kubernetes only for the default data directory. Simulated pods keep that out of the machine's records.
unset CORACLE_DATA_DIR
replace api.example.com 'api.example.com -- --runtime hollow'
run '--upload-certs'
kubectl --tls-server-name api.example.com get node host-1
coracle reset --force
printf 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n' >kubeadm.yaml
export CORACLE_DATA_DIR=$HOME/data
as_admin
run 'config validate'
echo 'apiServer: {certSANs: [new.example.com]}' >>kubeadm.yaml
run 'init phase'
prints new.example.com 'kubectl --tls-server-name new.example.com -n kube-system get configmap kubeadm-config -o yaml'
coracle reset --force
