{{/*
Names and fragments that several workloads share. `component` templates take (list $ COMPONENT).

After `helm upgrade --reuse-values`, a value that the schema does not require can be missing. (.Values.a).b allows that.
*/}}

{{- define "stakehold.selector" -}}
app.kubernetes.io/name: stakehold
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "stakehold.labels" -}}
{{ include "stakehold.selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* The DNS domain of a component's pods. */}}
{{- define "stakehold.domain" -}}
{{- $ := first . -}}
{{ $.Release.Name }}-{{ last . }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
{{- end }}

{{- define "stakehold.serviceHost" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The URLs of a component's first pods, separated by commas. Takes (list $ COUNT COMPONENT). */}}
{{- define "stakehold.urls" -}}
{{- $ := first . }}
{{- $name := printf "%s-%s" $.Release.Name (last .) }}
{{- $scheme := ternary "https" "http" $.Values.tls }}
{{- $domain := include "stakehold.domain" . }}
{{- range $index := until (int (index . 1)) }}
{{- if $index }},{{ end }}{{ $scheme }}://{{ $name }}-{{ add1 $index }}.{{ $domain }}:{{ $.Values.ports.http }}
{{- end }}
{{- end }}

{{- define "stakehold.founderUrls" -}}
{{ include "stakehold.urls" (list . .Values.founders "storage") }}
{{- end }}

{{/* The id of the cluster in the founders' Secret. `lookup` finds nothing under `helm template`. */}}
{{- define "stakehold.clusterId" -}}
{{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-founders" .Release.Name) }}
{{- (dig "data" "founding.json" "" . | b64dec | fromJson).cluster }}
{{- end }}
{{- end }}

{{/* Not empty if found.yaml has recorded this cluster's founding. */}}
{{- define "stakehold.wasFounded" -}}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-founded" .Release.Name) }}
{{- if and $record (eq (dig "data" "cluster" "" $record) (include "stakehold.clusterId" .)) }}true{{ end }}
{{- end }}

{{/* An item of `volumeClaimTemplates`. Takes (list NAME VOLUME). */}}
{{- define "stakehold.claim" -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: {{ first . }}}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with (last .).className }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests: {storage: {{ (last .).size }}}
{{- end }}

{{- define "stakehold.pod" -}}
# The variables of a Service named stakehold would look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "stakehold.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The environment of a command that calls the nodes. Takes (list $ SECRET), the Secret with its token. */}}
{{- define "stakehold.clientEnv" -}}
{{- $ := first . -}}
- name: STAKEHOLD_TOKEN
  valueFrom:
    secretKeyRef: {name: {{ quote (last .) }}, key: token}
- name: STAKEHOLD_CA
  valueFrom:
    secretKeyRef: {name: {{ $.Release.Name }}-founders, key: ca.pem}
{{- if not $.Values.tls }}
- {name: STAKEHOLD_ALLOW_PLAIN, value: "true"}
{{- end }}
{{- end }}

{{- define "stakehold.operatorEnv" -}}
{{ include "stakehold.clientEnv" (list . (printf "%s-operator" .Release.Name)) }}
{{- end }}

{{/* The keys for encryption at rest. Each takes their Secret's name, and is an item of a list, or nothing. */}}
{{- define "stakehold.keysEnv" -}}
{{- if . -}}
- {name: STAKEHOLD_ENCRYPTION_KEY_FILE, value: /etc/stakehold/keys/encryption.keys}
{{- end }}
{{- end }}

{{- define "stakehold.keysMount" -}}
{{- if . -}}
- {name: keys, mountPath: /etc/stakehold/keys, readOnly: true}
{{- end }}
{{- end }}

{{- define "stakehold.keysVolume" -}}
{{- with . -}}
- name: keys
  secret:
    secretName: {{ quote . }}
    defaultMode: 0440
    items:
      - {key: encryption.keys, path: encryption.keys}
{{- end }}
{{- end }}
