serve up
run '--memory-budget'
prints 16MiB 'coracle status'
stop
serve up
run '--quota-backend-bytes'
prints 'quota_backend_bytes 536870912' 'curl -sS localhost:2381/metrics | grep quota'
