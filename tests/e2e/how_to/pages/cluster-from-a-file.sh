docker_has shop:dev
mkdir deploy
kubectl create deployment shop --image shop:dev --dry-run=client -o yaml >deploy/shop.yaml
sample 'name: shop' >coracle.yaml
run 'up -d --config coracle.yaml'
available shop
kubectl create configmap added --dry-run=client -o yaml >deploy/added.yaml
run 'coracle down shop'
kubectl --context coracle-shop get configmap added
sample 'eviction-hard' >>coracle.yaml
printf 'apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n' >scheduler.yaml
run '--max-pods'
prints '50 50 50' 'kubectl get nodes -o jsonpath={..capacity.pods}'
run 'config schema'
grep -q addons coracle.schema.json
sed -i s/ingress:/ingres:/ coracle.yaml
prints 'write addons.ingress' '! coracle config validate coracle.yaml'
coracle rm shop
cp examples/kind.yaml .
run 'kind.yaml'
kubectl get node kind-worker
