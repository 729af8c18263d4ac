coracle up -d
cat >pod.yaml <<END
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers: [{name: web, image: "coracle/hello:1", volumeMounts: [{name: identity, mountPath: /identity}]}]
END
sample 'podCertificate' | sed 's/^/  /' >>pod.yaml
kubectl apply -f pod.yaml
pod_ready web
for file in pod.pem ca.crt; do kubectl exec web -- cat /identity/$file >$file; done
openssl verify -CAfile ca.crt pod.pem
prints spiffe://cluster.local/ns/default/sa/default 'openssl x509 -in pod.pem -noout -text'
