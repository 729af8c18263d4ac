image app:1
mv image.tar app.tar
mkdir deploy
cat >deploy/app.yaml <<'END'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      containers: [{name: app, image: 'app:1', volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
END
program seed 'kubectl exec deployment/app -- sh -c "echo seeded >/data/rows"'
ln -s tools/seed seed
run 'coracle backup'
printed 'volumes, images'
pod=$(kubectl get pods -o name)

# The next job has another host.
coracle rm --force
coracle image store --prune
hostname host-2
run 'coracle restore'
prints seeded "kubectl exec $pod -- cat /data/rows"
