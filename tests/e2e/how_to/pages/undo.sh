coracle up -d --encrypt-secrets
# With it, the commands take the namespace of the context although CORACLE_DATA_DIR is set.
export KUBECONFIG=$HOME/.kube/config
kubectl create namespace shop
kubectl config set-context --current --namespace shop
kubectl create deployment web --image coracle/hello:1 --replicas 2
kubectl create secret generic password --from-literal word=ahoy
kubectl create -f - <<'END'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
END
kubectl patch deployment web --patch '{"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 1,
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    "containers": [{"name": "hello", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}}}'
available web
kubectl exec deployment/web -- touch /data/kept
kubectl scale deployment web --replicas 0

run 'history --since 10m'
printed 'kubernetes-admin scaled Deployment shop/web'
printed '+ spec.replicas: 0'
number=$(coracle history --kind secret --verb create -n shop | awk '/password/ { print $1 }')
prints '+ data.word: "(hidden)"' "coracle history $number"
coracle history -n shop --user kubernetes-admin
coracle history --kind deploy,pvc --verb create,delete --exclude-user developer
coracle history --since 2d3h --until 14:05
run '-o html'
grep -q '"isHistory":true' history.html

if coracle undo deployment/web </dev/null; then fail 'an undo without an answer'; fi
replace 'coracle undo' 'coracle undo --yes'
run 'shop --dry-run'
printed 'reverted 1 object'
prints 2 'kubectl get deployment web -o jsonpath={.spec.replicas}'

# Each field by name: kubectl gives the matches of `..uid` in a random order.
fields='{.kind} {.metadata.name} {.metadata.uid} {.metadata.ownerReferences[*].uid} {.spec.claimRef.uid}'
uids() { kubectl get pv,pvc,deployment,replicaset,secret,sa -o "jsonpath={range .items[*]}$fields{'\n'}{end}"; }
former=$(uids)
# Neither the history nor the bin is lost with the process.
before 'coracle undo' 'prints shop/data "coracle history volumes"; prints "$ coracle undo " "coracle status"; pkill -9 -f "coracle up"; prints "" "coracle start"'
replace 'coracle undo' 'coracle undo --yes'
run 'kubectl delete namespace'
printed 'its data returns from the bin'
available web
kubectl exec deployment/web -- cat /data/kept
diff <(echo "$former") <(uids) || fail 'other UIDs or owners'
run 'history volumes'

# Several accidents, after which a pipeline has made the Secret anew.
good=$(date -u +%FT%T.%6NZ)
kubectl set image deployment/web hello=coracle/missing:1
kubectl delete deployment/web pvc/data secret/password
kubectl create secret generic password --from-literal word=other
kubectl create deployment stray --image coracle/hello:1 --replicas 0
replace 10m "$good --yes"
run '--to 10m'
printed 'inside a volume are not taken back'
kubectl exec deployment/web -- cat /data/kept
prints '' "diff <(echo '$former') <(uids)"
good=$(date -u +%T.%6NZ)
kubectl scale deployment web --replicas 3
replace 14:05 "$good --yes"
run '--to 14:05'
printed 'reverted 1 object'
rejected 'the earliest state' 'coracle undo --to 30d' true

kubectl set image deployment/web hello=coracle/missing:1
kubectl set env deployment/web DEBUG=1
prints 'deployment/web -n shop --to healthy' 'coracle status || true'
replace healthy 'healthy --yes'
run '--to healthy'
printed 'reverted 1 object'

# Helm's writes, without Helm: its record of the release before and after the objects.
record() { kubectl label secret sh.helm.release.v1.db.v1 --overwrite owner=helm name=db "status=$1"; }
kubectl create secret generic sh.helm.release.v1.db.v1
kubectl create configmap db
kubectl annotate configmap db meta.helm.sh/release-name=db meta.helm.sh/release-namespace=shop
record deployed
record uninstalling
kubectl delete configmap/db secret/sh.helm.release.v1.db.v1
replace 'coracle undo' 'coracle undo --yes'
run '--release db'
printed 'restored 2 objects'
prints sh.helm 'kubectl get secret -l status=deployed'

# A scale-down that has deleted a claim.
kubectl create -f - <<'END'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: set}
spec:
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  selector: {matchLabels: {app: set}}
  template:
    metadata: {labels: {app: set}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: hello, image: "coracle/hello:1", volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
END
prints '' 'kubectl exec set-0 -- touch /data/kept'
kubectl scale statefulset set --replicas 0
prints data-set-0 'coracle history volumes'
volume=$(coracle history volumes | awk '/data-set-0/ { print $1 }')
coracle history copy "$volume" copied
test -e copied/volume/kept
rejected 'no bin has' 'coracle history copy pvc-0 other' true
coracle undo statefulset/set --yes
prints '' 'kubectl exec set-0 -- cat /data/kept'

kubectl create rolebinding editor --clusterrole edit --user alice
rejected 'cannot list resource "changes"' 'coracle history --as alice' true
sample 'kind: Role' | kubectl create -f -
kubectl create rolebinding history --role history --user alice
kubectl --as alice delete secret password
prints 'kubernetes-admin as alice deleted Secret shop/password' 'coracle history --as alice'
coracle undo secret/password --as alice --yes

kubectl delete deployment/web pvc/data secret/password
prints shop/data 'coracle history volumes'
replace 'history purge' 'history purge --yes'
run 'history purge'
printed 'and 1 released volume'
[ -z "$(ls -A data/volumes/.bin)" ] || fail 'the bin is not empty'
rejected 'no longer has its former state' 'coracle undo secret/password --yes' true

ln -s "$BINARY" tools/kubectl-history
prints 'deleted Secret shop/password' 'kubectl history --since 1h'

prints 'all changes since' 'coracle status'
prints coracle_history_deletions_since_seconds 'kubectl get --raw /metrics'

# The undo fails while its workload cannot start, and the same command succeeds once it can.
kubectl rollout status statefulset/set
kubectl patch statefulset set --patch '{"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain"}, "replicas": 0}}'
kubectl wait --for delete pod/set-0
kubectl cordon --selector kubernetes.io/os
rejected 'StatefulSet shop/set: 0 of 1 pods are ready' 'coracle undo statefulset/set --yes --timeout 2s' true
coracle undo statefulset/set --yes --no-wait
kubectl uncordon --selector kubernetes.io/os
coracle undo statefulset/set --yes
kubectl exec set-0 -- cat /data/kept

kubectl run scratch --image coracle/hello:1 --overrides '{"spec": {"volumes": [{"name": "data", "ephemeral": {"volumeClaimTemplate":
    {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}}}]}}'
kubectl wait --for condition=Ready pod/scratch
volume=$(kubectl get pvc scratch-data -o 'jsonpath={.spec.volumeName}')
kubectl delete pod scratch --now
kubectl wait --for delete "pv/$volume"
[ -z "$(find data/volumes -name "*$volume")" ] || fail 'an ephemeral volume is kept'

# Flux changes a ConfigMap again as soon as the undo has set it back.
reconcile() { kubectl --as system:serviceaccount:flux-system:kustomize-controller --as-group system:masters label --overwrite configmap db state=wrong; }
kubectl label configmap db state=right
reconcile
{ prints state=right 'kubectl get configmap db --show-labels'; reconcile; } &
if coracle undo configmap/db --yes >repeated 2>&1; then fail 'a repeated change counts as undone'; fi
wait $!
prints 'flux suspend' 'cat repeated'
prints 'has repeated the change of ConfigMap shop/db' 'cat repeated'

# A command goes on while the user reads the plan.
config_map() { kubectl create configmap "$1" --dry-run=client -o json; }
config_map early >early.json
{ prints Proceed 'cat asked'; config_map late; } | kubectl create -f early.json -f - &
prints early 'kubectl get configmap early'
number=$(coracle history configmap/early | awk '/created/ { print $1 }')
if { prints late 'kubectl get configmap late'; echo y; } | coracle undo "$number" >asked 2>&1; then fail 'an undo beyond its plan'; fi
wait $!
prints 'more objects than the plan shows' 'cat asked'
