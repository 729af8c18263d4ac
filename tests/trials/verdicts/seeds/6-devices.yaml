apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: gpu}
spec: {selectors: [{cel: {expression: 'device.driver == "example.com"'}}], config: [{opaque: {driver: example.com, parameters: {a: b}}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: gpu}
spec:
  devices:
    requests:
    - {name: a, exactly: {deviceClassName: gpu, selectors: [{cel: {expression: "true"}}], tolerations: [{key: a, operator: Exists}], capacity: {requests: {memory: 1Gi}}}}
    - {name: b, firstAvailable: [{name: c, deviceClassName: gpu, allocationMode: All}]}
    constraints: [{requests: [a], matchAttribute: example.com/bus}]
    config: [{requests: [b/c], opaque: {driver: example.com, parameters: {a: b}}}]
status:
  allocation:
    devices:
      results: [{request: a, driver: example.com, pool: a, device: a}]
      config: [{source: FromClass, requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
    nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [a]}]}]}
  reservedFor: [{resource: pods, name: a, uid: a}]
  devices:
  - {driver: example.com, pool: a, device: a, networkData: {ips: [192.0.2.3/24]},
     conditions: [{type: Ready, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: gpu}, spec: {metadata: {}, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: gpu}}]}}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: cards}
spec:
  driver: example.com
  nodeName: worker
  pool: {name: a, generation: 1, resourceSliceCount: 1}
  devices:
  - name: a
    allowMultipleAllocations: true
    attributes: {model: {string: a}, release: {version: 1.0.0}}
    capacity: {memory: {value: 8Gi, requestPolicy: {default: 1Gi, validRange: {min: 1Gi}}}}
    # The default is now, so an update without it would differ or not by the second in which it arrives.
    taints: [{key: a, effect: NoSchedule, timeAdded: "2002-01-01T00:00:00Z"}]
    consumesCounters: [{counterSet: a, counters: {memory: {value: 1Gi}}}]
---
{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: counters}, spec: {driver: example.com, allNodes: true, pool: {name: a, generation: 1, resourceSliceCount: 1}, sharedCounters: [{name: a, counters: {memory: {value: 1Gi}}}]}}
---
apiVersion: resource.k8s.io/v1
kind: DeviceTaintRule
metadata: {name: broken}
spec: {deviceSelector: {driver: example.com}, taint: {key: a, effect: NoExecute, timeAdded: "2002-01-01T00:00:00Z"}}
status: {conditions: [{type: Ready, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]}
