coracle up -d
echo copied >notes.txt
before 'kubectl wait' 'pod_ready web'
serve 'logs -f' 'listens on port'
run 'kubectl cp'
prints copied 'kubectl exec web -- cat /tmp/notes.txt'
replace '-- sh' '-- sh <<<"ps; exit"'
run 'kubectl debug'
prints hello 'kubectl logs web -c "$(kubectl get pod web -o jsonpath={..ephemeralContainers[0].name})"'
serve port-forward Forwarding
expect --raw 'hello from web'
run 'port-forward'
prints 'hello from web' 'curl -sS localhost:8080'
run 'explain'
printed host-1
