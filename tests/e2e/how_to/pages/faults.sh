operator
echo '      subresources: {status: {}}' >>config/crd/widgets.yaml
cp config/crd/widgets.yaml config/crd/bases
echo '{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "first"}}' >widget.json
cp tools/manager tools/reconcile
program manager 'until kubectl apply -f widget.json; do sleep 1; done
for update in 1 2 3; do
    kubectl get widget first -o json | kubectl replace --subresource status -f - >"update-$update.log" 2>&1 || true
done
exec reconcile'
sample 'fault: conflict' >faults.yaml
run '--rules'
printed Opaque
grep replaced update-1.log
grep Conflict update-2.log
grep replaced update-3.log

# This controller never exits, so only a crash starts it again after it has created the Secret.
program manager 'if kubectl get secret done; then touch restarted; fi; exec reconcile'
sample 'fault: crash' >crash.yaml
coracle run --rules crash.yaml --controller ./manager -- timeout "$TIMEOUT" sh -c 'until [ -e restarted ]; do sleep 0.5; done'
cp tools/reconcile tools/manager
replace '--seeds 100' '--seeds 1'
run '--seeds'
enter 'coracle run -- bash'
before 'rules clear' "prints lag 'coracle test rules show'"
run 'rules set'
rules=$(coracle test rules show)
[[ $rules != *lag* ]] || fail 'the rule was not cleared'
