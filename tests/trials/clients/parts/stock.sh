# Stock programs: kube-apiserver and ours read what the other wrote to a stock etcd; then kube-scheduler
# and kube-controller-manager run on ours.
etcd=http://127.0.0.1:$(free_port)
"$peers/etcd" --data-dir "$work/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "http://127.0.0.1:$(free_port)" --log-level fatal &
ranges=--service-cluster-ip-range=10.96.0.0/12,fd00:96::/112
up --etcd-servers "$etcd" "$ranges" --no-scheduler --no-controller-manager --disable-admission-plugins ServiceAccount

pki=$work/data/pki port=$(free_port)
"$peers/kube-apiserver" --etcd-servers "$etcd" "$ranges" --bind-address 127.0.0.1 --secure-port "$port" \
    --tls-cert-file "$pki/apiserver.crt" --tls-private-key-file "$pki/apiserver.key" --client-ca-file "$pki/ca.crt" \
    --service-account-signing-key-file "$pki/sa.key" --service-account-key-file "$pki/sa.pub" \
    --service-account-issuer https://kubernetes.default.svc --authorization-mode RBAC \
    --endpoint-reconciler-type none --disable-admission-plugins ServiceAccount 2> "$work/apiserver.log" &
apiserver=$!
ours() { kubectl "$@"; }
stock() { kubectl --server "https://127.0.0.1:$port" "$@"; }
eventually stock get --raw /readyz

# samples NAME: the smallest object of most kinds.
samples() {
    kubectl api-resources --verbs create,list --no-headers | awk '{print $1, $(NF-2), $NF}' | while read -r plural version kind; do
        local file=../../../apiserver/tests/conformance/samples/$plural.${version%/*}
        file=${file%.v1}.json
        [[ -e $file && $kind != @(IPAddress|ServiceCIDR|*Admission*) ]] || continue
        jq ". + {apiVersion: \"$version\", kind: \"$kind\", metadata: {name: \"$1\"}}" "$file"
    done
}
helm=${HELM:-helm}
stock create -f chart/crds
ours wait --for condition=Established -f chart/crds
for server in ours stock; do
    samples $server | $server create -f - > /dev/null
    $server create namespace $server
    "${helm%% *}" template $server ./chart -n $server --kube-version 1.37.0 |
        $server -n $server apply --server-side -f - > /dev/null
    $server create service nodeport $server --tcp 80
    $server patch service $server -p '{"spec": {"ipFamilyPolicy": "RequireDualStack"}}'
done

# Leases and nodes are renewed meanwhile, and component statuses are not stored.
kinds=$(ours api-resources --verbs watch -o name | grep -v '^leases\|^nodes' | paste -sd,)
all() { $1 get -A "$kinds" -o json --show-managed-fields 2> "$work/errors" > "$work/$1.json" || fail "$(cat "$work/errors")"; }
agree() { all ours; all stock; diff -U8 "$work/stock.json" "$work/ours.json"; }
# The servers may still be writing statuses.
agree > /dev/null || agree
echo "both servers show the same $(jq '.items | length' "$work/ours.json") objects"
ours -n stock label all --all seen=yes > /dev/null
stock -n ours label all --all seen=yes > /dev/null
kill $apiserver

start() { "$peers/$1" --kubeconfig "$KUBECONFIG" --secure-port 0 "${@:2}" 2> "$work/$1.log" & }
start kube-scheduler
start kube-controller-manager --flex-volume-plugin-dir "$work/flex"
eventually grep -q -i 'all resource monitors have synced' "$work/kube-controller-manager.log"
ours -n stock rollout status deployment --timeout 2m
if grep -i 'failed to watch\|failed to list\|falling back' "$work"/kube-*.log; then fail "an informer failed"; fi
