# The pod network in Calico's way: a host route for each pod, and BGP between the nodes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: calico-config
  namespace: kube-system
data:
  net-conf.json: |
    {
      "Network": "10.244.0.0/16",
      "Backend": {"Type": "calico", "ASN": 64512}
    }
