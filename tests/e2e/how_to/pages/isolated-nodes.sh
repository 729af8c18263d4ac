run 'get nodes'
printed coracle-worker2
mkdir src
echo mounted >src/file
run '--publish'
prints mounted 'coracle node exec coracle-worker2 cat /src/file'
echo copied >notes.txt
run 'node cp'
prints copied 'coracle node exec coracle-worker cat /mnt/notes.txt'
