needs age age-keygen
coracle up -d --runtime hollow
kubectl create namespace shop
kubectl -n shop create secret generic database --from-literal password=lost
kubectl -n shop create deployment web --image web
coracle backup cluster.tar.gz
kubectl delete namespace shop
run 'get secret database'
printed bG9zdA==
run 'rollout status'
printed 'successfully rolled out'
run '--dry-run'
printed 'restore Deployment shop/web'
kubectl -n shop get secret database
run 'shop-yesterday'
kubectl -n shop-yesterday get secret database
rm cluster.tar.gz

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
