# rsyslog, with the mounts that Fluent Bit's chart has. It finds a record's pod by the name of the file.
apiVersion: v1
kind: ServiceAccount
metadata: {name: shipper}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: shipper}
rules: [{apiGroups: [""], resources: [namespaces, pods], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: shipper}
roleRef: {kind: ClusterRole, name: shipper}
subjects: [{kind: ServiceAccount, name: shipper, namespace: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shipper}
data:
  rsyslog.conf: |
    global(workDirectory="/tmp" maxMessageSize="64k")
    module(load="imfile")
    module(load="mmkubernetes" KubernetesURL="https://kubernetes.default.svc"
           tls.cacert="/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
           tokenfile="/var/run/secrets/kubernetes.io/serviceaccount/token")
    input(type="imfile" file="/var/log/containers/*.log" tag="pod" addmetadata="on" ruleset="ship")
    template(name="record" type="string"
             string="%$!metadata!filename% %$!kubernetes!labels!app% %msg%\n")
    ruleset(name="ship") {
        if $msg contains " filler " then stop
        action(type="mmkubernetes")
        action(type="omfile" file="/tmp/shipped" template="record")
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: shipper}
spec:
  selector: {matchLabels: {app: shipper}}
  template:
    metadata: {labels: {app: shipper}}
    spec:
      serviceAccountName: shipper
      volumes:
        - {name: settings, configMap: {name: shipper}}
        - {name: logs, hostPath: {path: /var/log}}
        - {name: docker-logs, hostPath: {path: /var/lib/docker/containers}}
        - {name: machine-id, hostPath: {path: /etc/machine-id, type: File}}
      containers:
        - name: shipper
          image: rsyslog:debian
          volumeMounts:
            - {name: settings, mountPath: /etc/rsyslog.conf, subPath: rsyslog.conf}
            - {name: logs, mountPath: /var/log}
            - {name: docker-logs, mountPath: /var/lib/docker/containers, readOnly: true}
            - {name: machine-id, mountPath: /etc/machine-id, readOnly: true}
---
# Runs the commands that the test writes into a pipe.
apiVersion: v1
kind: Pod
metadata: {name: writer, labels: {app: chatty}}
spec:
  containers:
    - name: main
      image: rsyslog:debian
      command: [docker-init, --, bash, -c, "mkfifo /commands; exec bash <>/commands"]
      readinessProbe: {exec: {command: [test, -p, /commands]}, periodSeconds: 1, timeoutSeconds: 10}
