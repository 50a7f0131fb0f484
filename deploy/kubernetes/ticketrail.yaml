# Three nodes in Kubernetes, 1.31 or newer (`ordinals` makes the pods ticketrail-1 to -3, and each takes its number from its
# label `apps.kubernetes.io/pod-index`):
#
#     kubectl apply --namespace NAMESPACE --filename deploy/kubernetes/ticketrail.yaml
#
# Set the image, the size of the disks and their storage class first. Give clients in the cluster all three nodes:
#
#     TICKETRAIL_ENDPOINTS=ticketrail-1.ticketrail-nodes.NAMESPACE.svc:7400,ticketrail-2.ticketrail-nodes.NAMESPACE.svc:7400,ticketrail-3.ticketrail-nodes.NAMESPACE.svc:7400
#
# This file alone encrypts nothing: kustomization.yaml adds TLS, and ../kubernetes-secure also authentication.
# docs/kubernetes-manifests.md explains clients, upgrades, lost disks and adding nodes.
---
# The nodes find each other here, also before they are ready. Otherwise a cluster that lost its majority could never regain it.
apiVersion: v1
kind: Service
metadata:
  name: ticketrail-nodes
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: ticketrail}
  ports:
    - {name: clients, port: 7400, targetPort: clients}
    - {name: peers, port: 7500, targetPort: peers}
    - {name: metrics, port: 7600, targetPort: metrics}
---
# One address for any node that is ready. A connection stays with its node, so long-running programs should name the nodes instead.
apiVersion: v1
kind: Service
metadata:
  name: ticketrail
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  selector: {app.kubernetes.io/name: ticketrail}
  ports:
    - {name: clients, port: 7400, targetPort: clients, appProtocol: kubernetes.io/h2c}
    # For RabbitMQ's clients and tools, uncomment these ports and the TICKETRAIL_AMQP variables below:
    # - {name: amqp, port: 5672}
    # - {name: amqp-management, port: 15672}
    # Those of Service Bus need the port `amqp`, for TLS also on 5671, and the last one for their administration:
    # - {name: amqps, port: 5671, targetPort: 5672}
    # - {name: servicebus, port: 5300}
    # For Redis's clients, uncomment this port and TICKETRAIL_REDIS_LISTEN below:
    # - {name: redis, port: 6379}
    # For the clients of Amazon SQS and SNS, uncomment this port and TICKETRAIL_SQS_LISTEN below:
    # - {name: sqs, port: 9324}
    # For Kafka's clients, uncomment this port and TICKETRAIL_KAFKA_LISTEN below:
    # - {name: kafka, port: 9092}
    # For JMS, STOMP and MQTT, uncomment these ports and the TICKETRAIL_ACTIVEMQ variables below:
    # - {name: openwire, port: 61616}
    # - {name: stomp, port: 61613}
    # - {name: mqtt, port: 1883}
---
# A drain of machines takes one node at a time, and none while another is away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ticketrail
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: ticketrail}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ticketrail
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  serviceName: ticketrail-nodes
  replicas: 3
  # Node numbers begin with 1.
  ordinals: {start: 1}
  # All at once: no node is ready before a majority is there. An upgrade still takes one after the other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  # A node's number is bound to its disk for ever: never delete a claim by accident.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: ticketrail}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ticketrail}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # SIGTERM is all that a stop needs; it takes up to `stop.timeout_ms`, 10 s, and a moment.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: ticketrail}
      containers:
        - name: ticketrail
          image: ticketrail
          imagePullPolicy: IfNotPresent
          args: [serve]
          env:
            - name: TICKETRAIL_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: TICKETRAIL_BOOTSTRAP
              value: >-
                1=ticketrail-1.ticketrail-nodes.$(POD_NAMESPACE).svc:7500@ticketrail-1.ticketrail-nodes.$(POD_NAMESPACE).svc:7400,2=ticketrail-2.ticketrail-nodes.$(POD_NAMESPACE).svc:7500@ticketrail-2.ticketrail-nodes.$(POD_NAMESPACE).svc:7400,3=ticketrail-3.ticketrail-nodes.$(POD_NAMESPACE).svc:7500@ticketrail-3.ticketrail-nodes.$(POD_NAMESPACE).svc:7400
            - {name: TICKETRAIL_LOG_FORMAT, value: json}
            # The image listens on IPv4. If pods have IPv6 addresses, uncomment these three:
            # - {name: TICKETRAIL_LISTEN, value: "[::]:7400"}
            # - {name: TICKETRAIL_PEER_LISTEN, value: "[::]:7500"}
            # - {name: TICKETRAIL_METRICS_LISTEN, value: "[::]:7600"}
            # For RabbitMQ's clients and tools. With IPv6, write [::] in place of 0.0.0.0:
            # - {name: TICKETRAIL_AMQP_LISTEN, value: "0.0.0.0:5672"}
            # - {name: TICKETRAIL_AMQP_MANAGEMENT_LISTEN, value: "0.0.0.0:15672"}
            # - {name: TICKETRAIL_AMQP_SERVICEBUS_LISTEN, value: "0.0.0.0:5300"}
            # Likewise for Redis's clients:
            # - {name: TICKETRAIL_REDIS_LISTEN, value: "0.0.0.0:6379"}
            # And for those of SQS and SNS. For access keys, also mount a Secret and name its file in TICKETRAIL_SQS_SIGNING_KEY_FILE:
            # - {name: TICKETRAIL_SQS_LISTEN, value: "0.0.0.0:9324"}
            # And for Kafka's. They are told the names of the pods, or with the second line only that address, such as a load balancer's:
            # - {name: TICKETRAIL_KAFKA_LISTEN, value: "0.0.0.0:9092"}
            # - {name: TICKETRAIL_KAFKA_SHARED_ADDRESS, value: "ticketrail.$(POD_NAMESPACE).svc:9092"}
            # And for ActiveMQ's:
            # - {name: TICKETRAIL_ACTIVEMQ_LISTEN, value: "0.0.0.0:61616"}
            # - {name: TICKETRAIL_ACTIVEMQ_STOMP_LISTEN, value: "0.0.0.0:61613"}
            # - {name: TICKETRAIL_ACTIVEMQ_MQTT_LISTEN, value: "0.0.0.0:1883"}
          ports:
            - {name: clients, containerPort: 7400}
            - {name: peers, containerPort: 7500}
            - {name: metrics, containerPort: 7600}
          # Passes while the process works, with or without a majority, and from its first moment. So a node that fetches its state for
          # hours is not restarted.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Passes while the node is ready for clients.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          # The node refuses publishes at 60 % of the limit.
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ticketrail}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
