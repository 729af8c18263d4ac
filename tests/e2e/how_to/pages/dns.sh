printf '. {\n bind 10.0.0.2\n hosts {\n 192.0.2.7 wiki.corp.example\n }\n}\n' >Corefile
start :53 'coracle dns -conf Corefile'
echo 'nameserver 10.0.0.3' >/etc/resolv.conf
coracle up -d
run 'coredns-custom'
expect nslookup 192.0.2.7
run 'nslookup'
export KUBE_EDITOR='sed -i s/errors/mistake/'
run 'edit configmap'
prints mistake 'kubectl -n kube-system get events'
run 'set selector'
prints 'No resources' 'kubectl -n kube-system get pods -l k8s-app=kube-dns'
