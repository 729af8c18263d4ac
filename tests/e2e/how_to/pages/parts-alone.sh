as_admin
printf 'apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n' >scheduler.yaml
replace FILE "$ADMIN"
replace 'coracle up' 'coracle up --no-proxy'
serve 'coracle up'
serve 'coracle controller-manager' INFO
serve 'coracle scheduler' INFO
run '--no-scheduler'
kubectl create deployment web --image coracle/hello:1
kubectl create service nodeport web --tcp 8080 --node-port 30080
available web
replace FILE "$ADMIN"
serve proxy INFO
run 'coracle proxy'
prints 'hello from' 'curl -sS -m 5 198.51.100.1:30080'
stop

needs dig
printf '. {\n hosts {\n 192.0.2.7 wiki.example\n }\n}\n' >Corefile
serve dns :53
run 'coracle dns'
prints 192.0.2.7 'dig @127.0.0.1 wiki.example'

coracle up -d --cluster other --runtime hollow --kubeconfig kubelet.conf
mkdir plugins
replace /opt/cni/bin plugins
replace --ip-masq '--ip-masq --log-level debug'
serve 'coracle network' DEBUG
run 'coracle network'
prints coracle 'cat /etc/cni/net.d/*'
