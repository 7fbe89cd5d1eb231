# Generated from charts/soak-operator/templates/deployment.yaml by deploy/generate.sh. Do not edit.
---
# Source: soak-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: soak-operator
  namespace: "soak-system"
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
  annotations:
    # The next upgrade compares its values with these lists.
    soak.dev/created: "rbac,serviceAccount"
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: soak-operator
      app.kubernetes.io/instance: soak-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: soak-operator
        app.kubernetes.io/instance: soak-operator
        app.kubernetes.io/version: "0.6.0"
        app.kubernetes.io/part-of: soak-operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: soak-operator
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      # Time to finish a status write and to release the leader lease.
      terminationGracePeriodSeconds: 30
      containers:
        - name: operator
          image: "localhost/soak-operator:0.6.0"
          imagePullPolicy: IfNotPresent
          args:
            - --log-format=json
            - --log-level=info
            - --max-concurrent-reconciles=8
            - --injection-namespace-label=soak.dev/injection=allowed
            - --injection-protected-namespaces=kube-system
            - --injection-allow-cluster-scoped=false
            - --injection-max-targets=16
            - --injection-max-percent=100
            - --injection-max-active=16
            - --injection-max-size=100Gi
            - --load-max-workers=64
          env:
            # glibc keeps free memory in each arena. Without this limit, the threads for long operations would use many
            # arenas.
            - name: MALLOC_ARENA_MAX
              value: "2"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SOAK_METRICS_BIND_ADDRESS
              value: "[::]:8080"
            - name: SOAK_HEALTH_PROBE_BIND_ADDRESS
              value: "[::]:8081"
            - name: SOAK_LEADER_ELECT
              value: "true"
          ports:
            - name: metrics
              containerPort: 8080
            - name: probes
              containerPort: 8081
          livenessProbe:
            httpGet:
              path: /healthz
              port: probes
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 50m
              memory: 64Mi
