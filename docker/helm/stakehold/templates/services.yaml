apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "stakehold.labels" (list . "clients") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "stakehold.selector" (list . .Values.service.component) | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.ports.http }}, targetPort: http, protocol: TCP}
{{- range list "storage" "edge" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ . }}
  labels: {{- include "stakehold.labels" (list $ .) | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "stakehold.selector" (list $ .) | nindent 4 }}
  ports:
    - {name: http, port: {{ $.Values.ports.http }}, targetPort: http, protocol: TCP}
    - {name: quic, port: {{ $.Values.ports.quic }}, targetPort: quic, protocol: UDP}
{{- end }}
