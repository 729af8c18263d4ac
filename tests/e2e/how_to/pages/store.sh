needs etcdctl jq
unset CORACLE_DATA_DIR
serve ./etcd 'ready to serve client requests'
run 'my-store'
run 'etcdctl put'
printed hello
run 'ctl compaction'
printed 'compacted revision'
