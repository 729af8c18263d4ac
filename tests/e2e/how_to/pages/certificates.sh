pki=data/pki
coracle up -d --runtime hollow
run 'check-expiration'
printed apiserver
cp $pki/apiserver.key old.key
run 'renew apiserver'
prints differ "! cmp old.key $pki/apiserver.key"
coracle certs kubeconfig user --client-name developer >developer.conf
kubectl --kubeconfig developer.conf auth whoami
run 'revoke-certificate'
printed 'revoked CN=developer'
rejected 'Unauthorized|logged in|tls: ' 'kubectl --kubeconfig developer.conf auth whoami' 'kubectl auth whoami'

cp "$ADMIN" leaked.conf
token=$(kubectl create token default)
with_token="curl -sk -H 'Authorization: Bearer $token' https://127.0.0.1:6443/api"
with_certificate='kubectl --kubeconfig leaked.conf --insecure-skip-tls-verify get nodes'
prints APIVersions "$with_token"
prints Ready "$with_certificate"
run '--step retire'
kubectl get nodes
prints Unauthorized "$with_token"
rejected 'Unauthorized|logged in|tls: ' "$with_certificate" 'kubectl get nodes'
run 'rotate-ca all'
printed 'a successor is trusted'
test -f $pki/ca.next.crt

certificate ca external
mkdir pki
cp ca.crt pki
coracle certs generate-csr --cert-dir pki
run 'openssl x509'
openssl verify -CAfile ca.crt -verify_hostname kubernetes pki/apiserver.crt
