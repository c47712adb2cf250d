# Nodes without persistent volumes, whose number follows the load. Their state is in etcd and in a bucket.
# The image needs the extras `etcd` and `s3`. docs/guides/buckets.md explains the secrets and the policy.
# This file is validated against Kubernetes' schemas, but has not run on a real cluster.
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: wetware
spec:
  maxUnavailable: 1 # no quorum depends on it, but services keep their other replicas
  selector:
    matchLabels: {app: wetware}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: wetware
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: wetware}
  minReplicas: 2
  maxReplicas: 10 # each ordinal needs a key in the secret wetware-nodes
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 70}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600 # a new node starts with an empty cache
      policies:
        - {type: Pods, value: 1, periodSeconds: 120}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: wetware
spec:
  serviceName: wetware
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
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: keys # copies this pod's keys, so that the node's container never sees those of other nodes
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -ec
            - |
              ww cluster key import --replace < /key/cluster.key
              install -d -m 700 /data/node
              install -m 600 "/nodes/$POD_NAME" /data/node/node.key
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data} # only this pod mounts it, and the kubelet sets its modes
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: key, mountPath: /key, readOnly: true}
            - {name: nodes, mountPath: /nodes, readOnly: true}
      containers:
        - name: node
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          args:
            - start
            - --data=/data/node
            - --policy=/policy/policy.toml
            # quota= is etcd's --quota-backend-bytes. compact= drops the history of all its applications.
            - --store=etcd://etcd-0.etcd,etcd-1.etcd,etcd-2.etcd?quota=2GiB&compact=1h
            - --blob-store=s3://my-bucket/wetware
            - --blob-space=15GiB
            - --meta=name=$(POD_NAME)
            - --listen=*:7000
            - --advertise=$(POD_IP)
            - --peer=dns:wetware:7000
            - --no-multicast
            - --metrics=*:9100
          envFrom:
            - secretRef: {name: wetware-bucket} # the AWS_ variables
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          resources:
            requests: {cpu: "2", memory: 8Gi, ephemeral-storage: 20Gi}
            limits: {memory: 8Gi} # the node derives its guests' memory from it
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
        - name: data
          emptyDir: {sizeLimit: 20Gi}
        - name: key
          secret: {secretName: wetware-key}
        - name: nodes
          secret: {secretName: wetware-nodes}
        - name: policy
          configMap: {name: wetware-policy}
