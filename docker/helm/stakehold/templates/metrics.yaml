{{- if and (.Values.metrics).enabled .Values.metrics.networkPolicy }}
{{- range list "storage" "edge" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $.Release.Name }}-{{ . }}
  labels: {{- include "stakehold.labels" (list $ .) | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "stakehold.selector" (list $ .) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{- toYaml $.Values.metrics.from | nindent 8 }}
      ports:
        - {port: {{ $.Values.metrics.port }}, protocol: TCP}
    - ports:
        - {port: {{ $.Values.ports.http }}, protocol: TCP}
        - {port: {{ $.Values.ports.quic }}, protocol: UDP}
        {{- if ($.Values.exchangeApi).enabled }}
        - {port: {{ $.Values.exchangeApi.port }}, protocol: TCP}
        - {port: {{ $.Values.exchangeApi.streamPort }}, protocol: TCP}
        {{- end }}
{{- end }}
{{- end }}
