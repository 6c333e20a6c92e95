{{- /*
If all volumes are empty, `found` starts an empty exchange, so it must run only once. It is a hook because a rollback
to the first revision would create an ordinary Job again. The ConfigMap is a hook so that it follows the Job's success,
and outlasts the release.
*/}}
{{- $wasFounded := include "stakehold.wasFounded" . }}
{{- $id := include "stakehold.clusterId" . }}
{{- $storage := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-storage" .Release.Name) }}
{{- if and $id (not $wasFounded) (or (and .Release.IsInstall .Values.found) (dig "status" "readyReplicas" 0 $storage)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-founded
  labels: {{- include "stakehold.labels" (list . "found") | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
data:
  cluster: {{ quote $id }}
{{- end }}
{{- if and .Values.found (not $wasFounded) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-found
  labels: {{- include "stakehold.labels" (list . "found") | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 1800
  template:
    metadata:
      labels: {{- include "stakehold.labels" (list . "found") | nindent 8 }}
    spec:
      {{- include "stakehold.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with .Values.storage.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.storage.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: found
          {{- include "stakehold.container" . | nindent 10 }}
          args:
            - found
            - --seeds={{ include "stakehold.founderUrls" . }}
          env: {{- include "stakehold.operatorEnv" . | nindent 12 }}
{{- end }}
