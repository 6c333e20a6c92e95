{{- if (.Values.watch).enabled }}
{{- $this := list . "watch" }}
{{- $settings := .Values.watch.settingsConfigMap }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-watch
  labels: {{- include "stakehold.labels" $this | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ .Release.Name }}-watch
  # With OrderedReady, an upgrade would not replace a pod that keeps failing.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "stakehold.selector" $this | nindent 6 }}
  volumeClaimTemplates: {{- include "stakehold.claim" (list "state" .Values.watch.volume) | nindent 4 }}
  template:
    metadata:
      labels: {{- include "stakehold.labels" $this | nindent 8 }}
    spec:
      {{- include "stakehold.pod" . | nindent 6 }}
      containers:
        - name: watch
          {{- include "stakehold.container" . | nindent 10 }}
          resources: {{- toYaml .Values.watch.resources | nindent 12 }}
          args:
            - watch
            # The traffic rule adds up the counters of the nodes that are named.
            - --target={{ include "stakehold.urls" (list . .Values.storage.replicas "storage") }}
            {{- with include "stakehold.urls" (list . .Values.edge.replicas "edge") }}
            - --target={{ . }}
            {{- end }}
            - --state=/state/watch.state
            {{- if $settings }}
            - --settings=/etc/stakehold/watch/watch.toml
            {{- end }}
          env: {{- include "stakehold.clientEnv" (list . .Values.watch.tokenSecret) | nindent 12 }}
          volumeMounts:
            - {name: state, mountPath: /state}
      {{- with $settings }}
            - {name: settings, mountPath: /etc/stakehold/watch, readOnly: true}
      volumes:
        - name: settings
          configMap: {name: {{ quote . }}}
      {{- end }}
{{- end }}
