as_admin
start 'ready in' 'coracle server'
kubectl create configmap kept
stop
serve $'coracle server\n'
run 'server recover'
kubectl get configmap kept
