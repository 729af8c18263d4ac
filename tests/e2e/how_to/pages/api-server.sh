start 'ready to serve' 'coracle store'
serve apiserver
expect kubectl kube-system
run '--insecure-port'
stop
coracle certs init --cert-dir cluster
cd cluster
openssl req -new -key etcd/server.key -subj /CN=store -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3 |
    openssl x509 -req -CA etcd/ca.crt -CAkey etcd/ca.key -copy_extensions copyall -out store.crt
start 'ready to serve' 'coracle store --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://10.0.0.1:2379 \
    --cert-file store.crt --key-file etcd/server.key --trusted-ca-file etcd/ca.crt --client-cert-auth'
serve apiserver
run '--etcd-cafile'
prints ok 'curl -fsS --cacert ca.crt --resolve kubernetes:6443:127.0.0.1 https://kubernetes:6443/readyz'
