expect curl 'hello from hello-'
run 'up -d'
certificate shop shop.example
run 'secret tls'
prints 'hello from' 'curl -sS --cacert shop.crt --resolve shop.example:443:127.0.0.1 https://shop.example'
prints 308 'curl -si -H Host:shop.example localhost:8080'
# The real program asks on a terminal.
program htpasswd 'echo "$3:$(openssl passwd -apr1 secret)" >"$2"'
run 'htpasswd'
prints 'HTTP/1.1 401' 'curl -si hello.localhost:8080'
prints 'hello from' 'curl -sS -u developer:secret hello.localhost:8080'
sample 'IngressClass' | kubectl apply -f -
kubectl create ingress chart --class nginx --rule 'chart.localhost/*=hello:80'
prints 'hello from' 'curl -sS chart.localhost:8080'
kubectl delete service hello
expect events InvalidBackend
run 'kubectl events'
