{{/* What storage nodes and edges have in common. Each template takes (list $ COMPONENT). */}}

{{/* The fields of a StatefulSet's spec, except its template. */}}
{{- define "stakehold.nodeSet" -}}
{{- $ := first . }}
{{- $values := get $.Values (last .) }}
{{- $name := printf "%s-%s" $.Release.Name (last .) }}
{{- $replicas := $values.replicas }}
{{- if $values.autoscaled }}
{{- /* Omitting the field would reset it to 1. */}}
{{- $replicas = lookup "apps/v1" "StatefulSet" $.Release.Namespace $name | dig "spec" "replicas" $replicas }}
{{- end -}}
replicas: {{ $replicas }}
serviceName: {{ $name }}
# Node numbers start at 1.
ordinals: {start: 1}
# No node is ready until a majority runs.
podManagementPolicy: Parallel
updateStrategy: {type: RollingUpdate}
persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
selector:
  matchLabels: {{- include "stakehold.selector" . | nindent 4 }}
volumeClaimTemplates: {{- include "stakehold.claim" (list "node" $values.volume) | nindent 2 }}
{{- end }}

{{- define "stakehold.nodeMetadata" -}}
labels: {{- include "stakehold.labels" . | nindent 2 }}
{{- with (get (first .).Values (last .)).podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "stakehold.nodePod" -}}
{{- $ := first . }}
{{- $values := get $.Values (last .) }}
{{- include "stakehold.pod" $ }}
# Handing over leadership and finishing requests can each take drainMs.
terminationGracePeriodSeconds: {{ add 10 (div (add $.Values.drainDelayMs (mul 2 $.Values.drainMs)) 1000) }}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: {{ $values.zoneSpread }}
    labelSelector:
      matchLabels: {{- include "stakehold.selector" . | nindent 8 }}
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "stakehold.selector" . | nindent 8 }}
{{- with $values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A node that has its files ignores these flags. */}}
{{- define "stakehold.joinArgs" -}}
- --join-file=/etc/stakehold/join/token
- --name=$(POD_NAME)
- --host=$(POD_NAME).{{ include "stakehold.domain" . }}
- --san={{ include "stakehold.serviceHost" (first .) }}
{{- end }}

{{- define "stakehold.nodeMounts" -}}
{{- $ := first . -}}
- {name: join, mountPath: /etc/stakehold/join, readOnly: true}
{{ include "stakehold.keysMount" $.Values.encryption.secret }}
{{- if ($.Values.payments).secret }}
- {name: payments, mountPath: /etc/stakehold/payments, readOnly: true}
{{- end }}
{{- if $.Values.caConfigMap }}
- {name: bundle, mountPath: /etc/stakehold/bundle, readOnly: true}
{{- end }}
{{- with $.Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "stakehold.nodeVolumes" -}}
{{- $ := first . -}}
- name: join
  secret:
    secretName: {{ $.Release.Name }}-join-{{ last . }}
    defaultMode: 0440
    # Only a running cluster can issue the token, and members no longer need it.
    optional: true
{{ include "stakehold.keysVolume" $.Values.encryption.secret }}
{{- with ($.Values.payments).secret }}
- name: payments
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- with $.Values.caConfigMap }}
- name: bundle
  configMap: {name: {{ quote . }}}
{{- end }}
{{- with $.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Ends within `env`, so that a caller can add variables. */}}
{{- define "stakehold.nodeContainer" -}}
{{- $ := first . }}
{{- $scheme := ternary "HTTPS" "HTTP" $.Values.tls }}
{{- include "stakehold.container" $ }}
resources: {{- toYaml (get $.Values (last .)).resources | nindent 2 }}
ports:
  - {name: http, containerPort: {{ $.Values.ports.http }}, protocol: TCP}
  - {name: quic, containerPort: {{ $.Values.ports.quic }}, protocol: UDP}
  {{- if ($.Values.metrics).enabled }}
  - {name: metrics, containerPort: {{ $.Values.metrics.port }}, protocol: TCP}
  {{- end }}
  {{- if ($.Values.exchangeApi).enabled }}
  - {name: exchange-api, containerPort: {{ $.Values.exchangeApi.port }}, protocol: TCP}
  - {name: exchange-stream, containerPort: {{ $.Values.exchangeApi.streamPort }}, protocol: TCP}
  {{- end }}
# A node reads its log before it listens.
startupProbe:
  httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 900
livenessProbe:
  httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
# Plain /readyz passes while replicas are rebuilt, so a rollout would stop the next voter.
readinessProbe:
  httpGet: {path: "/readyz?caught_up=1", port: http, scheme: {{ $scheme }}}
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 3
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  - {name: STAKEHOLD_DATA, value: /node/data}
  - {name: STAKEHOLD_LISTEN_HTTP, value: "{{ $.Values.listen }}:{{ $.Values.ports.http }}"}
  - {name: STAKEHOLD_LISTEN_QUIC, value: "{{ $.Values.listen }}:{{ $.Values.ports.quic }}"}
  - {name: STAKEHOLD_TLS_HTTP, value: "{{ $.Values.tls }}"}
  - {name: STAKEHOLD_DRAIN_DELAY_MS, value: "{{ int $.Values.drainDelayMs }}"}
  - {name: STAKEHOLD_DRAIN_MS, value: "{{ int $.Values.drainMs }}"}
  {{- include "stakehold.keysEnv" $.Values.encryption.secret | nindent 2 }}
  {{- if ($.Values.metrics).enabled }}
  - {name: STAKEHOLD_LISTEN_METRICS, value: "{{ $.Values.listen }}:{{ $.Values.metrics.port }}"}
  {{- end }}
  {{- if ($.Values.exchangeApi).enabled }}
  - {name: STAKEHOLD_LISTEN_EXCHANGE_API, value: "{{ $.Values.listen }}:{{ $.Values.exchangeApi.port }}"}
  - {name: STAKEHOLD_LISTEN_EXCHANGE_STREAM, value: "{{ $.Values.listen }}:{{ $.Values.exchangeApi.streamPort }}"}
  {{- end }}
  {{- if ($.Values.payments).secret }}
  # A node reads a provider's file only if the provider has a URL.
  - {name: STAKEHOLD_PAYMENTS_STRIPE_SECRETS_FILE, value: /etc/stakehold/payments/stripe.secrets}
  - {name: STAKEHOLD_PAYMENTS_GENERIC_SECRETS_FILE, value: /etc/stakehold/payments/generic.secrets}
  {{- end }}
  {{- if $.Values.caConfigMap }}
  - {name: SSL_CERT_FILE, value: /etc/stakehold/bundle/ca-certificates.crt}
  {{- end }}
  {{- range $name, $value := $.Values.settings }}
  {{- /* toJson keeps a large number from being printed as 1e+06. */}}
  - {name: STAKEHOLD_{{ upper $name }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}}
  {{- end }}
  {{- with $.Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
