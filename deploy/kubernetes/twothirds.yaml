# Four replicas. They also need the ConfigMaps twothirds-genesis and twothirds-clients, and the Secret twothirds-keys:
# see README.md.
apiVersion: v1
kind: Namespace
metadata:
  name: twothirds
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: twothirds
  namespace: twothirds
data:
  # All replicas share this file. Each finds its id by its key.
  node.toml: |
    genesis = "genesis.toml"
    key = "/etc/twothirds-key/key.pem"
    log = "/var/lib/twothirds/log"
    listen = "0.0.0.0:7600"
    admin = "0.0.0.0:7700"
    join = "twothirds.twothirds.svc:7600" # only a replica whose key is not in the genesis uses this
    client_keys_dir = "/etc/twothirds-clients" # the ConfigMap twothirds-clients, with one public key in each entry
    backup_keys = []
    keep = "1Gi"
    log_format = "json"
---
apiVersion: v1
kind: Service
metadata:
  name: twothirds
  namespace: twothirds
  labels:
    app.kubernetes.io/name: twothirds
spec:
  clusterIP: None
  # A replica becomes ready only after it has reached its peers and itself, so the names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: twothirds
  ports:
    - {name: replica, port: 7600, targetPort: replica}
    - {name: admin, port: 7700, targetPort: admin}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: twothirds
  namespace: twothirds
spec:
  maxUnavailable: 1 # at most f
  selector:
    matchLabels:
      app.kubernetes.io/name: twothirds
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: twothirds
  namespace: twothirds
spec:
  serviceName: twothirds
  replicas: 4 # scaling does not change the members; see docs/members.md
  podManagementPolicy: Parallel # no replica is ready before a quorum runs
  # A ready pod has reached itself by its name, but a client may use another DNS cache. Set this to the cache's lifetime.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: twothirds
  template:
    metadata:
      labels:
        app.kubernetes.io/name: twothirds
    spec:
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: &replicas
                matchLabels:
                  app.kubernetes.io/name: twothirds
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *replicas
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # A pod with an empty volume waits here for an operator, who alone knows whether the replica is new or has lost
        # its votes. Never replace this by "log init" or --bootstrap.
        - name: wait-for-log
          image: &image registry.example.com/twothirds:VERSION
          args: [log, wait, /etc/twothirds/node.toml]
          env: &env
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/twothirds}
            - {name: config, mountPath: /etc/twothirds, readOnly: true}
            - {name: clients, mountPath: /etc/twothirds-clients, readOnly: true}
            # The container sees only its own key. The node that runs it holds the whole Secret.
            - {name: keys, mountPath: /etc/twothirds-key/key.pem, subPathExpr: $(POD_NAME), readOnly: true}
          resources: &resources
            # The replica sizes its caches by the limit. For your own application, see docs/operations.md.
            requests: {cpu: "1", memory: 3Gi}
            limits: {memory: 3Gi}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      containers:
        - name: replica
          image: *image
          args: [node, --config, /etc/twothirds/node.toml]
          env: *env
          volumeMounts: *mounts
          resources: *resources
          securityContext: *confined
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - {name: replica, containerPort: 7600}
            - {name: admin, containerPort: 7700}
          # /livez also passes while a long log is replayed, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: twothirds}
              - configMap: {name: twothirds-genesis}
        - name: keys
          secret:
            secretName: twothirds-keys
            defaultMode: 288 # 0440: the file belongs to root, and the replica reads it through fsGroup
        - name: clients
          configMap: {name: twothirds-clients}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
