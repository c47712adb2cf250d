# Two HTTP gateways for the nodes of either other manifest. The image needs the extra `gateway`.
# docs/guides/gateway-deployment.md explains the domain and the ingress that provides TLS.
apiVersion: v1
kind: Service
metadata:
  name: wetware-gateway
spec:
  selector: {app: wetware-gateway}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: wetware-gateway
spec:
  replicas: 2
  selector:
    matchLabels: {app: wetware-gateway}
  template:
    metadata:
      labels: {app: wetware-gateway}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: key # as for the nodes
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -ec
            - |
              ww cluster key import --replace < /key/cluster.key
              if [ -e /account/account.key ]; then install -m 600 /account/account.key /data/; fi
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: key, mountPath: /key, readOnly: true}
            - {name: account, mountPath: /account, readOnly: true}
      containers:
        - name: gateway
          image: localhost/wetware:0.6.0
          imagePullPolicy: IfNotPresent
          args: ["gateway", "--peer=dns:wetware:7000", "--listen=*:49980", "--behind-proxy", "--domain=example.net", "--metrics=*:9100"]
          env:
            - {name: WW_PRIVATE_VOLUME, value: /data}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: WW_GATEWAY_ALLOW_HOST # the service's names; --allow-host would replace them
              value: >-
                wetware-gateway wetware-gateway.$(NAMESPACE) wetware-gateway.$(NAMESPACE).svc
                wetware-gateway.$(NAMESPACE).svc.cluster.local
          ports:
            - {name: http, containerPort: 49980}
            - {name: metrics, containerPort: 9100}
          readinessProbe:
            httpGet: {path: /health, port: http}
          livenessProbe:
            tcpSocket: {port: http} # /health fails while no node answers, which a restart does not mend
          lifecycle:
            preStop: # SIGTERM closes the port at once, so the ingress must stop sending requests first
              exec: {command: [sleep, "10"]}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          emptyDir: {}
        - name: key
          secret: {secretName: wetware-key}
        - name: account # for a policy that lists its accounts; without it, each pod creates a key
          secret: {secretName: wetware-gateway, optional: true}
