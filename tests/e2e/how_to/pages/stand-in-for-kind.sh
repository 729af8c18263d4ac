docker_has app:dev
before 'kind delete' 'pod_ready app'
run 'kind create'
test ! -e clusters/e2e
