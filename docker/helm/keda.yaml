# Scales the release `stakehold` as its forecast asks. This example has not been run against KEDA.
# Set admitNodes, edge.autoscaled and storage.autoscaled in the chart, and create both join tokens first.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: stakehold-edge
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: stakehold-edge}
  minReplicaCount: 1
  maxReplicaCount: 20
  triggers:
    - type: prometheus
      # The metric is a number of nodes, so each replica accounts for 1.
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus:9090
        query: max(stakehold_desired_nodes{role="edge"})
        threshold: "1"
        # By default KEDA reads a missing metric as zero.
        ignoreNullValues: "false"
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: stakehold-storage
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: stakehold-storage}
  minReplicaCount: 3
  # Never set this below the current size: an HPA enforces its maximum even when scale-down is disabled.
  maxReplicaCount: 9
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # A storage node must be decommissioned before it stops.
        scaleDown: {selectPolicy: Disabled}
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus:9090
        query: max(stakehold_desired_nodes{role="storage"})
        threshold: "1"
        ignoreNullValues: "false"
