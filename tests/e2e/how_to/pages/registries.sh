needs python3
mirror
as_admin
serve up
run '--insecure-registry'
export PASSWORD=secret
run 'docker-registry'
kubectl run insecure --image registry.lan:5000/app:1
pod_ready insecure
prints company 'kubectl get pod insecure -o jsonpath={.spec.imagePullSecrets}'
stop
serve up
run '--registry-mirror'
kubectl run mirrored --image nginx:1.28
pod_ready mirrored
mkdir -p /etc/rancher/k3s
cp root.crt /etc/ssl/company.pem
unset SSL_CERT_FILE
sample 'mirrors:' >/etc/rancher/k3s/registries.yaml
run 'image pull'
prints 1.27 'coracle image ls'
