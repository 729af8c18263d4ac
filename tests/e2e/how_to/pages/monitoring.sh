as_admin
serve server
run '--metrics-allow-from'
kubectl run web --image coracle/hello:1
pod_ready web
replace NODE host-1
expect 'top nodes' host-1
expect 'top pods' web
expect 'raw /metrics' apiserver_request_total
expect cadvisor container_cpu_usage_seconds_total
run 'kubectl top'
