serve up
run '--encrypt-secrets'
as_admin
kubectl create secret generic password --from-literal key=confidential
stop
grep -rq k8s:enc: data/store
prints '' "! grep -r -e confidential -e $(printf confidential | base64) data/store"
