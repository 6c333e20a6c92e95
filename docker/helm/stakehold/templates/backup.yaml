{{- if .Values.backup.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "stakehold.labels" (list . "backup") | nindent 4 }}
spec:
  # A backup takes one writer.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "stakehold.selector" (list . "backup") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "stakehold.labels" (list . "backup") | nindent 8 }}
    spec:
      {{- include "stakehold.backupPod" (list . "run") | nindent 6 }}
{{- if .Values.backup.prune.enabled }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-prune
  labels: {{- include "stakehold.labels" (list . "prune") | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.prune.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          labels: {{- include "stakehold.labels" (list . "prune") | nindent 12 }}
        spec:
          {{- include "stakehold.backupPod" (list . "prune") | nindent 10 }}
          restartPolicy: Never
          {{- if .Values.backup.claim }}
          # A ReadWriteOnce volume is attached to the machine of `backup run`.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {{- include "stakehold.selector" (list . "backup") | nindent 22 }}
          {{- end }}
{{- end }}
{{- end }}
