# Any filter exercises the two pipes.
program age 'if [ "$1" = --decrypt ]; then base64 -d "$4"; else base64; fi'
export RECIPIENT=operator
coracle up -d --runtime hollow
kubectl create configmap kept
before restore 'coracle rm --force'
run 'age --recipient'
coracle start
as_admin
kubectl get configmap kept
