ip address add 10.0.0.4/24 dev host0
ip route replace default via 10.0.0.254
serve server
run 'sudo coracle server'
test -s data/server-token
stop
serve --vip
run '--vip'
prints 10.0.0.100 'kubectl --kubeconfig admin.conf cluster-info'
