apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
  selector: {matchLabels: {a: b}}
  storageClassName: fast
  dataSource: {kind: PersistentVolumeClaim, name: other}
status:
  {phase: Bound, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, allocatedResources: {storage: 1Gi},
   allocatedResourceStatuses: {storage: NodeResizePending}, conditions: [{type: Resizing, status: "True"}], modifyVolumeStatus: {status: Pending}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: filled}, spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Gi}}, dataSourceRef: {apiGroup: example.com, kind: Backup, name: a}}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: driver}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: default, name: data}
  csi: {driver: example.com, volumeHandle: a, controllerPublishSecretRef: {name: a, namespace: a}, nodeStageSecretRef: {name: a, namespace: a}}
status: {phase: Available}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /a}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [b]}]}]}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast}, provisioner: example.com/a, parameters: {a: b}, allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [a]}]}]}
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: example.com}, spec: {tokenRequests: [{audience: a, expirationSeconds: 3600}], volumeLifecycleModes: [Persistent]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: worker}, spec: {drivers: [{name: example.com, nodeID: a, topologyKeys: [zone], allocatable: {count: 5}}]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: room}, storageClassName: fast, capacity: 1Gi, nodeTopology: {matchLabels: {zone: a}}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: attached}
spec: {attacher: example.com, nodeName: worker, source: {persistentVolumeName: driver}}
status: {attached: true, attachmentMetadata: {a: b}, attachError: {message: a}}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: gold}, driverName: example.com, parameters: {a: b}}
---
apiVersion: storagemigration.k8s.io/v1
kind: StorageVersionMigration
metadata: {name: secrets}
spec: {resource: {group: apps, resource: deployments}}
status: {resourceVersion: "1", conditions: [{type: Running, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]}
