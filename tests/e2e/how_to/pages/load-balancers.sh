ip address add 192.0.2.1/24 dev host0
expect 'get service' 192.0.2.240
run '--load-balancer-pool'
prints 'hello from' 'curl -sS -m 5 192.0.2.240'
