needs python3
mirror
ip link delete host0
ip address flush dev lo scope global
replace 'image pull' 'image pull --registry-mirror docker.io=https://mirror.example:5000'
run 'image export'
rm -r data
run '--image nginx.tar'
run '--disable-default'
kubectl run mirrored --image nginx:1.28
pod_ready mirrored
