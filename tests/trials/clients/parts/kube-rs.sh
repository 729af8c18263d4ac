# The tests of kube-rs that need a cluster.
programs=$(./build-kube-rs "$cache/kube-rs")
expect 3 "$(wc -l <<< "$programs")"
up
for program in $programs; do
    # Left out: tests that need busybox to run, and those of credential plug-ins, which ask no cluster.
    "$program" --ignored --test-threads 1 --skip can_get_pod_logs --skip pod_can_exec --skip client::auth::
done
