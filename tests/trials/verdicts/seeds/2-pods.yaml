apiVersion: v1
kind: Pod
metadata: {name: full, labels: {app: web}, annotations: {note: text}}
spec:
  activeDeadlineSeconds: 600
  hostname: web
  subdomain: shop
  nodeSelector: {disk: ssd}
  os: {name: linux}
  dnsConfig: {nameservers: [192.0.2.53], searches: [example.com], options: [{name: ndots, value: "2"}]}
  hostAliases: [{ip: 192.0.2.7, hostnames: [db]}]
  imagePullSecrets: [{name: pull}]
  readinessGates: [{conditionType: example.com/ready}]
  schedulingGates: [{name: example.com/quota}]
  resourceClaims: [{name: gpu, resourceClaimName: gpu}]
  tolerations: [{key: example.com/busy, operator: Equal, value: "yes", effect: NoExecute, tolerationSeconds: 60}]
  securityContext:
    {runAsUser: 1000, supplementalGroups: [5], sysctls: [{name: kernel.shm_rmid_forced, value: "1"}], seLinuxOptions: {level: s0},
     seccompProfile: {type: Localhost, localhostProfile: a.json}, appArmorProfile: {type: RuntimeDefault}}
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {tier: web}}, matchLabelKeys: [hash]}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions: [{key: zone, operator: In, values: [a]}]
          matchFields: [{key: metadata.name, operator: In, values: [n]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: cores, operator: Gt, values: ["4"]}]}}]
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: zone, labelSelector: {matchExpressions: [{key: tier, operator: In, values: [db]}]}, namespaces: [shop]}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: zone, namespaceSelector: {}}}]
  initContainers: [{name: init, image: a:1, restartPolicy: Always}]
  containers:
  - name: web
    image: a:1
    command: [run]
    ports: [{name: http, containerPort: 80, hostPort: 8080}]
    env:
    - {name: A, value: a}
    - {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
    - {name: D, valueFrom: {configMapKeyRef: {name: a, key: a}}}
    - {name: E, valueFrom: {secretKeyRef: {name: a, key: a}}}
    envFrom: [{prefix: A_, configMapRef: {name: a}}, {secretRef: {name: a}}]
    resources: {limits: {cpu: "1", memory: 1Gi, example.com/card: "1"}, requests: {cpu: 100m}, claims: [{name: gpu}]}
    resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}]
    volumeMounts: [{name: scratch, mountPath: /tmp, subPath: a}]
    volumeDevices: [{name: claim, devicePath: /dev/data}]
    livenessProbe: {httpGet: {path: /, port: http, httpHeaders: [{name: Accept, value: a}]}}
    readinessProbe: {tcpSocket: {port: 80}}
    startupProbe: {grpc: {port: 81}}
    lifecycle: {postStart: {exec: {command: [a]}}, preStop: {sleep: {seconds: 5}}}
    securityContext: {capabilities: {add: [NET_ADMIN], drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: scratch, emptyDir: {sizeLimit: 1Gi}}, {name: claim, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Pod
metadata: {name: running}
spec:
  nodeName: node
  resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]
  resources: {limits: {cpu: "1", memory: 1Gi}}
  containers: [{name: web, image: a:1, resources: {claims: [{name: gpu}]}}]
status:
  phase: Running
  qosClass: Guaranteed
  conditions: [{type: Ready, status: "True"}]
  hostIP: 192.0.2.2
  hostIPs: [{ip: 192.0.2.2}]
  podIP: 192.0.2.3
  podIPs: [{ip: 192.0.2.3}]
  resourceClaimStatuses: [{name: gpu, resourceClaimName: gpu-1}]
  containerStatuses:
  - {name: web, image: a:1, imageID: a, ready: true, restartCount: 1, state: {running: {}}, lastState: {terminated: {exitCode: 1}},
     user: {linux: {uid: 1, gid: 1, supplementalGroups: [1]}}, volumeMounts: [{name: a, mountPath: /a}]}
---
apiVersion: v1
kind: Pod
metadata: {name: recent}
spec:
  hostnameOverride: web
  hostUsers: false
  containers:
  - name: web
    image: a:1
    restartPolicy: Never
    restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]
    env: [{name: A, valueFrom: {fileKeyRef: {volumeName: files, path: a.env, key: A}}}]
  volumes:
  - {name: files, emptyDir: {}}
  - {name: image, image: {reference: a:1}}
  - name: identity
    projected:
      sources:
      - clusterTrustBundle: {signerName: example.com/a, labelSelector: {}, path: roots}
      - podCertificate: {signerName: example.com/a, keyType: ED25519, credentialBundlePath: bundle}
---
apiVersion: v1
kind: Pod
metadata: {name: windows}
spec:
  os: {name: windows}
  hostNetwork: true
  securityContext: {windowsOptions: {runAsUserName: user, gmsaCredentialSpecName: a}}
  containers: [{name: web, image: a:1, ports: [{containerPort: 80}], securityContext: {}}]
---
apiVersion: v1
kind: PodTemplate
metadata: {name: volumes}
template:
  metadata: {labels: {app: web}}
  spec:
    containers: [{name: web, image: a:1}]
    volumes:
    - {name: a, hostPath: {path: /a, type: Directory}}
    - {name: b, secret: {secretName: a, items: [{key: a, path: a, mode: 256}]}}
    - {name: c, configMap: {name: a, items: [{key: a, path: a}]}}
    - {name: d, downwardAPI: {items: [{path: a, fieldRef: {fieldPath: metadata.labels}}, {path: b, resourceFieldRef: {containerName: web, resource: limits.memory}}]}}
    - name: e
      projected:
        sources:
        - serviceAccountToken: {path: token, expirationSeconds: 3600}
        - configMap: {name: a, items: [{key: a, path: a}]}
        - secret: {name: a, items: [{key: a, path: b}]}
        - downwardAPI: {items: [{path: c, fieldRef: {fieldPath: metadata.name}}]}
    - {name: f, csi: {driver: example.com, nodePublishSecretRef: {name: a}, volumeAttributes: {a: b}}}
    - {name: g, ephemeral: {volumeClaimTemplate: {metadata: {labels: {a: b}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
    - {name: h, nfs: {server: a, path: /a}}
    - {name: i, iscsi: {targetPortal: "192.0.2.1:3260", iqn: "iqn.2001-04.com.example:a", lun: 1}}
    - {name: j, fc: {targetWWNs: [a], lun: 1}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: web}
spec: {replicas: 2, selector: {app: web}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: a:1}]}}}
status: {replicas: 2, readyReplicas: 1, conditions: [{type: ReplicaFailure, status: "False"}]}
