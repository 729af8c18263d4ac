apiVersion: v1
kind: Service
metadata: {name: balancer}
spec:
  type: LoadBalancer
  selector: {app: web}
  externalIPs: [192.0.2.9]
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: [192.0.2.0/24]
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
  ports: [{name: http, port: 80, targetPort: http}, {name: dns, port: 53, protocol: UDP}]
status:
  loadBalancer: {ingress: [{ip: 192.0.2.8, ports: [{port: 80, protocol: TCP}]}, {hostname: a.example.com}]}
  conditions: [{type: Ready, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]
---
{apiVersion: v1, kind: Service, metadata: {name: inner}, spec: {clusterIP: 10.97.0.5, clusterIPs: [10.97.0.5], ipFamilies: [IPv4], ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None}}
---
{apiVersion: v1, kind: Service, metadata: {name: alias}, spec: {type: ExternalName, externalName: a.example.com, internalTrafficPolicy: Cluster}}
---
apiVersion: v1
kind: Endpoints
metadata: {name: web}
subsets: [{addresses: [{ip: 192.0.2.3, nodeName: a, targetRef: {kind: Pod}}], notReadyAddresses: [{ip: 192.0.2.4}], ports: [{name: http, port: 80}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web}
addressType: IPv4
endpoints: [{addresses: [192.0.2.3], conditions: {ready: true}, hints: {forZones: [{name: a}], forNodes: [{name: a}]}}]
ports: [{name: http, port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  defaultBackend: {resource: {apiGroup: example.com, kind: Bucket, name: a}}
  tls: [{hosts: [a.example.com], secretName: tls}]
  rules: [{host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
status: {loadBalancer: {ingress: [{ip: 192.0.2.8, ports: [{port: 80, protocol: TCP}]}]}}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: edge}, spec: {controller: example.com/edge, parameters: {kind: Edge, name: a, scope: Namespace, namespace: a}}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{namespaceSelector: {matchLabels: {a: b}}}], ports: [{port: 80, endPort: 90}]}]
  egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/28]}}], ports: [{port: dns, protocol: UDP}]}]
---
{apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 192.0.2.77}, spec: {parentRef: {group: example.com, resource: gateways, name: a}}}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: more}
spec: {cidrs: [10.200.0.0/24]}
status: {conditions: [{type: Ready, status: "False", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]}
