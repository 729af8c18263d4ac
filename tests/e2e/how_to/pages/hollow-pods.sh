run '-- bash'
expect 'get pods' CrashLoopBackOff
expect 'kubectl logs' 'no route to db'
run 'create deployment'
expect 'top pods' 200m
before 'top pods' 'coracle test clock advance 5m'
expect 'get deployment' 4/4
run 'autoscale'
before 'node start' 'prints NotReady "kubectl get node node-1"'
run 'node add'
prints ' Ready' 'kubectl get node node-1'
run 'ignoreMissing'
