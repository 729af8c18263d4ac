# Everyday commands, and both ways to apply, with each kubectl.
up
map() { echo "{apiVersion: v1, kind: ConfigMap, metadata: {name: $1, labels: {set: a}}, data: {$2}}" | sed '1i ---'; }

for kubectl in ${KUBECTL:-kubectl}; do
    k() { "$kubectl" -n shop "$@"; }
    k version
    k create namespace shop
    k create deployment web --image coracle/hello:1 --replicas 2
    k expose deployment web --port 80
    k set env deployment/web A=b
    k rollout status deployment/web --timeout 1m > /dev/null
    k rollout undo deployment/web
    k scale deployment/web --replicas 3
    k autoscale deployment/web --min 3 --max 5
    k wait deployment/web --for 'jsonpath={.status.readyReplicas}=3' --timeout 1m
    contains ScalingReplicaSet "$(k describe all --show-events)"
    contains deployment.apps/web "$(k get -A -o wide "$(k api-resources --verbs list -o name | paste -sd,)" 2>&1)"
    contains ENUM: "$(k explain pod.spec.restartPolicy)"
    contains desired "$(k explain deployment.spec.replicas --output plaintext-openapiv2)"
    k create token default > /dev/null
    refused no k auth can-i delete nodes --as nobody

    { map a 'k: one, old: x'; map b ''; } | k apply -f -
    map a 'k: two' | refused '+  k: two' k diff -f -
    map a 'k: one, old: x' | k apply --prune -l set=a --prune-allowlist core/v1/ConfigMap -f -
    refused NotFound k get configmap b
    KUBE_EDITOR='sed -i s/old:.x/old:\ z/' k apply edit-last-applied configmap/a
    contains 'old: z' "$(k apply view-last-applied configmap/a)"
    map a 'k: two' | k apply --server-side -f -
    expect '{"k":"two"}' "$(k get configmap a -o 'jsonpath={.data}')"
    map a 'k: three' | refused 'conflict with "kubectl"' k apply --server-side --field-manager rival -f -
    map a 'k: three' | k apply --server-side --field-manager rival --force-conflicts -f -
    map c '}, colour: {' | refused 'unknown field "colour"' k create -f -
    k delete namespace shop --timeout 1m
done
