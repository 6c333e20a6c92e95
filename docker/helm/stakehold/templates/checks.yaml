{{- /* Refuses what values.schema.json cannot express. Renders nothing. `lookup` finds nothing under `helm template`. */}}

{{- if gt (len .Release.Name) 40 }}
  {{- fail "The release's name may have at most 40 characters, because the pods' labels contain it." }}
{{- end }}

{{- if lt (int .Values.storage.replicas) (int .Values.founders) }}
  {{- fail "storage.replicas must be at least founders." }}
{{- end }}

{{- if and (eq .Values.service.component "edge") (not .Values.edge.replicas) (not .Values.edge.autoscaled) }}
  {{- fail "service.component is edge, but edge.replicas is 0." }}
{{- end }}

{{- range $name, $_ := .Values.settings }}
  {{- if regexMatch "^(config|node|data|founding|listen_(http|quic)|tls_(ca|cert|key|ca_key|http)|drain_(delay_)?ms)$" $name }}
    {{- fail (printf "settings.%s is set by the chart; remove it." $name) }}
  {{- end }}
  {{- if and ($.Values.payments).secret (regexMatch "^payments_.*_secrets_file$" $name) }}
    {{- fail (printf "settings.%s is set by payments.secret; remove it." $name) }}
  {{- end }}
  {{- if and ($.Values.exchangeApi).enabled (hasPrefix "listen_exchange_" $name) }}
    {{- fail (printf "settings.%s is set by exchangeApi; remove it." $name) }}
  {{- end }}
{{- end }}

{{- if .Values.backup.enabled }}
  {{- $s3 := .Values.backup.s3 }}
  {{- if eq (empty .Values.backup.claim) (empty $s3.url) }}
    {{- fail "Set either backup.claim or backup.s3.url." }}
  {{- end }}
  {{- if and $s3.url (eq (empty $s3.keysSecret) (not $s3.cloudIdentity)) }}
    {{- fail "Set either backup.s3.keysSecret or backup.s3.cloudIdentity." }}
  {{- end }}
  {{- if and $s3.url (not $s3.caConfigMap) (not .Values.caConfigMap) (not (hasPrefix "http://" $s3.endpoint)) }}
    {{- fail "Set caConfigMap: the image has no CA bundle for https." }}
  {{- end }}
{{- end }}

{{- /* Founders with other addresses would wait for each other for ever. */}}
{{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-founders" .Release.Name) }}
  {{- $recorded := list }}
  {{- range (dig "data" "founding.json" "" . | b64dec | fromJson).members }}
    {{- $recorded = append $recorded .http }}
    {{- if not (hasSuffix (printf ":%d" (int $.Values.ports.quic)) .quic) }}
      {{- fail (printf "ports.quic is %d, but `stakehold init` recorded %s." (int $.Values.ports.quic) .quic) }}
    {{- end }}
  {{- end }}
  {{- $expected := include "stakehold.founderUrls" $ }}
  {{- if ne (join "," $recorded) $expected }}
    {{- fail (printf "The founders' pods are at %s, but `stakehold init` recorded %s. Check its --host, --nodes, --tls and ports." $expected (join "," $recorded)) }}
  {{- end }}
  {{- if and $.Values.admitNodes (not (hasKey .data "ca.key")) }}
    {{- fail (printf "The Secret %s has no ca.key; add it, or set admitNodes to false." .metadata.name) }}
  {{- end }}
{{- end }}

{{- /* A storage node that still runs has not been decommissioned. */}}
{{- if not .Values.storage.autoscaled }}
  {{- $name := printf "%s-storage" .Release.Name }}
  {{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
  {{- range untilStep (int (add1 .Values.storage.replicas)) (int (add1 $current)) 1 }}
    {{- $pod := printf "%s-%d" $name . }}
    {{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "containerStatuses" list }}
      {{- if .state.running }}
        {{- fail (printf "Run `stakehold ctl nodes decommission %s` before you lower storage.replicas." $pod) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
