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
  {{- if ne .Values.service.type "ClusterIP" }}
  # Preserves the client's address, by which failed logins are limited.
  externalTrafficPolicy: Local
  {{- end }}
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
    {{- if ($.Values.metrics).enabled }}
    - {name: metrics, port: {{ $.Values.metrics.port }}, targetPort: metrics, protocol: TCP}
    {{- end }}
{{- end }}
{{- if (.Values.exchangeApi).enabled }}
---
# Apart from the clients' Service, so that it can be public on its own.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-exchange
  labels: {{- include "stakehold.labels" (list . "exchange") | nindent 4 }}
  {{- with .Values.exchangeApi.serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.exchangeApi.serviceType }}
  sessionAffinity: ClientIP
  {{- if ne .Values.exchangeApi.serviceType "ClusterIP" }}
  # Preserves the client's address, by which failed logins are limited.
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{- include "stakehold.selector" (list . .Values.service.component) | nindent 4 }}
  ports:
    - {name: api, port: {{ .Values.exchangeApi.port }}, targetPort: exchange-api, protocol: TCP}
    - {name: stream, port: {{ .Values.exchangeApi.streamPort }}, targetPort: exchange-stream, protocol: TCP}
{{- end }}
