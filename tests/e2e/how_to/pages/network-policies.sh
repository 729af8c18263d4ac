coracle up -d
for name in database shop other; do kubectl run $name --image coracle/hello:1 --labels app=$name --port 8080 --expose; done
pod_ready --all
prints 'hello from' 'kubectl exec other -- curl -m 2 http://database:8080'
sample 'NetworkPolicy' | kubectl apply -f -
prints 'exit code' '! kubectl exec other -- curl -m 2 http://database:8080'
prints 'hello from' 'kubectl exec shop -- curl -m 2 http://database:8080'
