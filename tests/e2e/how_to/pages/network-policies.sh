coracle up -d
for name in database shop other; do kubectl run $name --image coracle/hello:1 --labels app=$name --port 8080 --expose; done
pod_ready --all
prints 'hello from' 'kubectl exec other -- curl -m 2 http://database:8080'
sample 'NetworkPolicy' | kubectl apply -f -
# By address, so that a DNS failure does not count.
request="curl -m 3 http://$(kubectl get service database -o 'jsonpath={.spec.clusterIP}'):8080"
rejected 'connection timed out' "kubectl exec other -- $request" "kubectl exec shop -- $request"
prints 'hello from' 'kubectl exec shop -- curl -m 2 http://database:8080'
