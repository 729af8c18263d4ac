needs jq
coracle up -d --log-level debug
kubectl run web --image coracle/hello:1
pod_ready web
expect status 'is running'
run 'coracle status'
kubectl run missing --image missing:1 --image-pull-policy Never
# With a problem, `status` exits with 1.
set +o pipefail
expect jq default/missing
run 'jq -r'
replace NAME host-1
serve 'kubelet -f' DEBUG
run 'coracle logs'
run 'bundle'
prints status.json 'tar -tf report.tar.gz'
# This shell is not zsh.
replace 'source <(coracle completion zsh)' 'coracle completion zsh | grep compdef'
run 'completion'
complete -p coracle
