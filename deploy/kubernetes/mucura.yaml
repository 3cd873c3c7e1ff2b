# This Service gives each pod a DNS name, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: mucura-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: mucura
  ports:
    - {name: mesh, port: 7400, protocol: UDP}
    - {name: admin, port: 9400}
    - {name: health, port: 9401}
---
# For clients in the cluster. public.yaml has the Services for those outside.
apiVersion: v1
kind: Service
metadata:
  name: mucura
spec:
  selector:
    app.kubernetes.io/name: mucura
  ports:
    - {name: s3, port: 9000}
    - {name: console, port: 9001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mucura
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: mucura
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mucura
spec:
  serviceName: mucura-nodes
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: mucura
  # No node is ready without most of the others.
  podManagementPolicy: Parallel
  # Only an operator knows when the next node may go: delete its pod once `mucuractl upgrade check` says so.
  updateStrategy:
    type: OnDelete
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mucura
    spec:
      # More than `node.notice_s` and `node.drain_s` together.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      # The variables for a Service such as `mucura-s3` look like configuration keys.
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: mucura
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        # Otherwise a restart would open the files with keys to the group, and the node would not start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: node
          image: mucura
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          envFrom:
            - secretRef: {name: mucura-root}
            - configMapRef: {name: mucura-settings, optional: true}
          env:
            - name: MUCURA_ADMIN
              value: https://mucura-0.mucura-nodes:9400,https://mucura-1.mucura-nodes:9400,https://mucura-2.mucura-nodes:9400
          ports:
            - {name: mesh, containerPort: 7400, protocol: UDP}
            - {name: s3, containerPort: 9000}
            - {name: console, containerPort: 9001}
            - {name: admin, containerPort: 9400}
            - {name: health, containerPort: 9401}
          # A node does not respond until it has joined. Restarting it meanwhile is harmless.
          startupProbe:
            httpGet: {path: /health/live, port: health}
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /health/live, port: health}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health/ready, port: health}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 2Gi}
          volumeMounts:
            - {name: node, mountPath: /srv/mucura}
            - {name: disk1, mountPath: /mnt/disk1}
            - {name: disk2, mountPath: /mnt/disk2}
            - {name: tls, mountPath: /etc/mucura/tls, readOnly: true}
      volumes:
        # With this Secret, the nodes serve HTTPS and the console. They notice a renewal by themselves.
        - name: tls
          secret: {secretName: mucura-tls, optional: true, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: node}
      spec:
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: 20Gi}}
    - metadata: {name: disk1}
      spec:
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: 1Ti}}
    - metadata: {name: disk2}
      spec:
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: 1Ti}}
