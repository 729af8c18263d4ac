needs setpriv
# The build directory may be closed to other users.
install -d -o 65534 /var/lib/user
touch /var/lib/user/coracle
mount --bind "$BINARY" /var/lib/user/coracle
replace coracle 'setpriv --reuid 65534 --regid 65534 --clear-groups env -C /var/lib/user -i PATH="$PATH" HOME=/var/lib/user ./coracle'
serve up
run 'coracle up'
export KUBECONFIG=/var/lib/user/.local/share/coracle/admin.kubeconfig
kubectl run web --image coracle/hello:1
prints 'listens on port' 'kubectl logs web'
