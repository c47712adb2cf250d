# Three wetware nodes that discover each other through the DNS name of a headless service.
# docs/guides/nodes.md explains how to get the image to the cluster.
apiVersion: v1
kind: Service
metadata:
  name: wetware
  labels: {app: wetware}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must discover each other to become ready
  selector: {app: wetware}
  ports:
    - {name: node, port: 7000, protocol: TCP}
    - {name: gossip, port: 7000, protocol: UDP}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: wetware-open-policy
data:
  # The policy of a gateway's embedded node. Every holder of the cluster key may do everything.
  policy.toml: |
    [login]
    policy = "allow"
    grant = "all"
    limits = { memory = "4GiB", descriptors = 256 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: wetware
spec:
  maxUnavailable: 1 # the store's quorum is two of three
  selector:
    matchLabels: {app: wetware}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: wetware
spec:
  serviceName: wetware
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: wetware}
  template:
    metadata:
      labels: {app: wetware}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100"}
    spec:
      automountServiceAccountToken: false # wetware does not use the Kubernetes API
      terminationGracePeriodSeconds: 120 # a minute to save sandboxes, then --grace and draining
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch # do not walk all blobs at each start
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: key # copies the key: a secret's files belong to root, and a node only reads key files that it owns
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          command: ["sh", "-c", "ww cluster key import --replace < /key/cluster.key"]
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data} # only this pod mounts it, and the kubelet sets its modes
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: key, mountPath: /key, readOnly: true}
      containers:
        - name: node
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          args: ["start", "--data=/data/node", "--policy=/policy/policy.toml", "--listen=*:7000", "--advertise=$(POD_IP)", "--peer=dns:wetware:7000", "--no-multicast", "--metrics=*:9100"]
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data} # only this pod mounts it, and the kubelet sets its modes
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: node, containerPort: 7000}
            - {name: metrics, containerPort: 9100}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: policy, mountPath: /policy, readOnly: true}
      volumes:
        - name: policy
          configMap: {name: wetware-open-policy}
        - name: key
          secret: {secretName: wetware-key}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
