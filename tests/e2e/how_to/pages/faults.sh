operator
sample 'fault: conflict' >faults.yaml
run '--rules'
printed Opaque
sample 'fault: crash' >crash.yaml
coracle run --rules crash.yaml --controller ./manager -- go test
replace '--seeds 100' '--seeds 1'
run '--seeds'
enter 'coracle run -- bash'
run 'rules set'
