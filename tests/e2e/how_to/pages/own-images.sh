docker_has app:dev
program ssh 'shift; exec "$@"'
gzip <image.tar >app.tar.gz
coracle up -d
run 'docker build'
pod_ready app
kubectl delete pod app
listed() { coracle image ls >images || fail 'cannot list images'; grep -E 'app[: ]+dev' images; }
absent() { if listed; then fail 'the image is still listed'; fi; }
remove() { listed; prints '' 'coracle image rm app:dev'; absent; }
before app.tar.gz remove
before 'ssh builder' remove
run 'app.tar.gz'
listed
run 'image rm'
printed app
absent
run 'image prune'
printed freed
