coracle up -d
run 'examples/calico.yaml'
# The gateway 10.244.0.1, as the kernel lists it.
prints 0100F40A 'kubectl run routes --rm -i --restart Never --image coracle/hello:1 --command -- cat /proc/net/route'
