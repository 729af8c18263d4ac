coracle up -d
run 'examples/calico.yaml'
# The gateway 169.254.1.1, as the kernel lists it.
prints 0101FEA9 'kubectl run routes --rm -i --restart Never --image coracle/hello:1 --command -- cat /proc/net/route'
