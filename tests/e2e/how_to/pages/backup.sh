needs age age-keygen
coracle up -d --runtime hollow
kubectl create configmap kept
before 'coracle restore' 'coracle rm --force'
run 'age-keygen'
coracle start
as_admin
kubectl get configmap kept
coracle backup cluster.tar.gz --volumes
run 'restore cluster.tar.gz --volumes'
printed 'no bound local volume'
kubectl create configmap later
coracle down
coracle restore cluster.tar.gz --force
run 'restore --undo'
coracle start
kubectl get configmap later
