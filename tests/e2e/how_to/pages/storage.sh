coracle up -d
sample 'PersistentVolumeClaim' | kubectl apply -f -
pod_ready writer
kubectl exec writer -- touch /data/kept
ls data/volumes/*/kept
replace /var/lib/coracle "$CORACLE_DATA_DIR"
run 'ln -s'
test -d /var/lib/kubelet/plugins_registry
