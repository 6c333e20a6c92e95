apiVersion: v2
name: stakehold
description: An open betting exchange that runs as a cluster of identical nodes
type: application
# docker/release.sh replaces both with the workspace's version.
version: 0.1.0
appVersion: 0.1.0
# A pod finds its files by the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
