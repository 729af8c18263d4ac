# A chart with every usual kind, from install to uninstall.
up
replicas() { kubectl -n shop get deployment,statefulset -o 'jsonpath={.items[*].spec.replicas}'; }

for helm in ${HELM:-helm}; do
    "$helm" version --short
    "$helm" -n shop install shop ./chart --create-namespace --wait --timeout 1m
    "$helm" -n shop upgrade shop ./chart --set replicas=3 --wait --timeout 1m
    expect "3 3" "$(replicas)"
    "$helm" -n shop rollback shop 1 --wait --timeout 1m
    expect "1 1" "$(replicas)"
    "$helm" -n shop uninstall shop --wait --timeout 1m
    expect "" "$(replicas)"
    kubectl delete namespace/shop crd/greetings.example.com --timeout 1m
done
