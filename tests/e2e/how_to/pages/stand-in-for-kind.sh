docker_has app:dev
before 'kind export' 'pod_ready app'
run 'kind create'
test ! -e clusters/e2e
test -f logs/e2e-control-plane/containers/app_default_app.log
