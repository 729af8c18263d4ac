docker_has app:1
run '--registry'
run 'docker push'
available app
run 'registry prune'
printed app
