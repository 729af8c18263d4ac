# The commands without --cluster follow kubectl's context.
unset CORACLE_DATA_DIR
run 'get nodes'
printed coracle-worker2
run 'node add'
printed 'node coracle-worker3 is ready'
mkdir src
echo mounted >src/file
run '--publish'
prints mounted 'coracle node exec coracle-worker2 cat /src/file'
prints coracle-worker 'kubectl get nodes -l ingress-ready=true'
echo copied >notes.txt
run 'node cp'
prints copied 'coracle node exec coracle-worker cat /mnt/notes.txt'
run '--cluster shared --nodes 3'
printed node-3
