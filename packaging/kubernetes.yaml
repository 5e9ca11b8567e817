# UNTESTED: this three-node cluster is an example that has not been run on Kubernetes. The project's
# tests check only that the embedded wiber.yaml is valid.
#
# Build the image from the Containerfile, push it to your registry, and set `image` below.
# docs/how-to/run-in-containers.md shows how to create the Secret wiber-tls.
apiVersion: v1
kind: ConfigMap
metadata:
  name: wiber
data:
  wiber.yaml: |
    cluster: wiber
    data_dir: /var/lib/wiber
    # Clients reconnect through the Service. These host names resolve only in this namespace.
    no_advertise: true
    lame_duck: { duration: 30s, grace: 5s }
    http: { allowed_hosts: [wiber] }
    # This protects only the peer port. docs/security.md adds TLS and users for clients.
    tls:
      peers:
        ca_file: /etc/wiber-tls/ca.pem
        cert_file: /etc/wiber-tls/{node}.pem
        key_file: /etc/wiber-tls/{node}.key
    nodes:
      - { id: wiber-0, host: wiber-0.wiber-nodes, port: 4222, listen: 0.0.0.0 }
      - { id: wiber-1, host: wiber-1.wiber-nodes, port: 4222, listen: 0.0.0.0 }
      - { id: wiber-2, host: wiber-2.wiber-nodes, port: 4222, listen: 0.0.0.0 }
---
# Gives each pod a stable name, which the other nodes use.
apiVersion: v1
kind: Service
metadata:
  name: wiber-nodes
spec:
  clusterIP: None
  # A node becomes ready only after it has reached the others, so their names must resolve earlier.
  publishNotReadyAddresses: true
  selector: { app: wiber }
  ports:
    - { name: client, port: 4222 }
    - { name: peer, port: 5222 }
    - { name: http, port: 8222 }
---
# Clients connect to nats://wiber:4222.
apiVersion: v1
kind: Service
metadata:
  name: wiber
spec:
  selector: { app: wiber }
  ports:
    - { name: client, port: 4222 }
    - { name: http, port: 8222 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: wiber
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: wiber }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: wiber
spec:
  serviceName: wiber-nodes
  replicas: 3
  # The first pod cannot become ready alone, so the default policy would never start the second.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: wiber }
  template:
    metadata:
      labels: { app: wiber }
    spec:
      # Longer than lame_duck.duration and the shutdown after it.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: wiber }
      containers:
        - name: wiber
          image: wiber:0.1.0
          args: [serve, --config, /etc/wiber/wiber.yaml, --node, "$(POD_NAME)"]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          ports:
            - { name: client, containerPort: 4222 }
            - { name: peer, containerPort: 5222 }
            - { name: http, containerPort: 8222 }
          # Recovery of a large log after a crash can take minutes.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # Enter lame duck mode, and hold back SIGTERM until the node has exited by itself.
            preStop:
              exec:
                command: [sh, -c, "kill -USR2 1; while kill -0 1; do sleep 1; done"]
          resources:
            requests: { cpu: "1", memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: configuration, mountPath: /etc/wiber, readOnly: true }
            - { name: tls, mountPath: /etc/wiber-tls, readOnly: true }
            - { name: data, mountPath: /var/lib/wiber }
      volumes:
        - name: configuration
          configMap: { name: wiber }
        - name: tls
          secret: { secretName: wiber-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
