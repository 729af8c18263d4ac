docker_has app:dev
program ssh 'shift; exec "$@"'
gzip <image.tar >app.tar.gz
coracle up -d
run 'docker build'
pod_ready app
kubectl delete pod app
run 'app.tar.gz'
run 'image rm'
printed app
