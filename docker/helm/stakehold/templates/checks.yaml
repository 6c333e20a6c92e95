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

{{- $extraEnv := toJson .Values.extraEnv }}
{{- range $name, $value := .Values.settings }}
  {{- if regexMatch "^(config|node|data|founding|listen_(http|quic|metrics)|tls_(ca|cert|key|ca_key|http)|drain_(delay_)?ms)$" $name }}
    {{- fail (printf "settings.%s is set by the chart; remove it." $name) }}
  {{- end }}
  {{- if and ($.Values.payments).secret (regexMatch "^payments_.*_secrets_file$" $name) }}
    {{- fail (printf "settings.%s is set by payments.secret; remove it." $name) }}
  {{- end }}
  {{- if and ($.Values.exchangeApi).enabled (hasPrefix "listen_exchange_" $name) }}
    {{- fail (printf "settings.%s is set by exchangeApi; remove it." $name) }}
  {{- end }}
  {{- $isDialled := regexMatch "^(payments_.*_url|identity_provider_url|mail_url|otlp_endpoint|log_witnesses)$" $name }}
  {{- if and $isDialled (regexMatch "(https|smtps?)://" (toString $value)) (not $.Values.caConfigMap) (not (contains "SSL_CERT_" $extraEnv)) }}
    {{- fail (printf "Set caConfigMap: the image has no CA bundle for settings.%s." $name) }}
  {{- end }}
{{- end }}

{{- $hasProxies := or .Values.settings.trusted_proxies (contains "STAKEHOLD_TRUSTED_PROXIES" $extraEnv) }}
{{- if and (not .Values.tls) (hasPrefix "https:" (toString .Values.settings.site_url)) (not $hasProxies) }}
  {{- fail "settings.site_url is https and tls is false, so name the proxy in settings.trusted_proxies." }}
{{- end }}

{{- if and (.Values.metrics).enabled .Values.metrics.networkPolicy (not .Values.metrics.from) }}
  {{- fail "The metrics port needs no token. Name your Prometheus in metrics.from, or set metrics.networkPolicy to false." }}
{{- end }}

{{- if and (or .Values.storage.autoscaled .Values.edge.autoscaled) (not .Values.admitNodes) }}
  {{- fail "The pods that an autoscaler adds must join; set admitNodes." }}
{{- end }}

{{- if and (.Values.watch).enabled (not .Values.watch.tokenSecret) }}
  {{- fail "Set watch.tokenSecret: the watcher needs a service key with the role risk." }}
{{- end }}

{{- /* All at once, so that one attempt names every open choice. */}}
{{- $open := list }}
{{- if eq .Values.backup.enabled (not (empty .Values.backup.declined)) }}
  {{- $open = append $open "Set either backup.enabled, or backup.declined to run without the chart's backup." }}
{{- end }}
{{- if eq (empty .Values.encryption.secret) (empty .Values.encryption.declined) }}
  {{- $open = append $open "Set either encryption.secret, or encryption.declined to store the data in the clear." }}
{{- end }}
{{- if eq (empty .Values.ledgerLog.secret) (empty .Values.ledgerLog.declined) }}
  {{- $open = append $open "Set either ledgerLog.secret, or ledgerLog.declined to give no receipts for bets." }}
{{- end }}
{{- with $open }}
  {{- fail (join " " .) }}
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
  {{- if and $s3.url (hasPrefix "http://" $s3.endpoint) (not $s3.allowPlain) }}
    {{- fail "backup.s3.endpoint has no TLS; use https, or set backup.s3.allowPlain." }}
  {{- end }}
  {{- $keys := .Values.backup.encryptionSecret | default .Values.encryption.secret }}
  {{- if and $s3.url (not $keys) (not $s3.unencrypted) }}
    {{- fail "A backup holds second factors and signing secrets; for S3 set backup.encryptionSecret or backup.s3.unencrypted." }}
  {{- end }}
  {{- if and $keys $s3.unencrypted }}
    {{- fail "The backup has a key; remove backup.s3.unencrypted." }}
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

  {{- /* A rollout would stop a node whose successor cannot start. */}}
  {{- $needed := list (list "ca.key" (ternary (printf "%s-ca" $.Release.Name) "" $.Values.admitNodes)) }}
  {{- $needed = append $needed (list "encryption.keys" $.Values.encryption.secret) }}
  {{- $needed = append $needed (list "log.key" $.Values.ledgerLog.secret) }}
  {{- range $needed }}
    {{- if and (last .) (not (lookup "v1" "Secret" $.Release.Namespace (last .) | dig "data" (first .) "")) }}
      {{- fail (printf "Create the Secret %s with the key %s." (last .) (first .)) }}
    {{- end }}
  {{- end }}

  {{- /* A pod that cannot join would hold up the rollout that gives the others the CA's key. */}}
  {{- $storage := lookup "apps/v1" "StatefulSet" $.Release.Namespace (printf "%s-storage" $.Release.Name) }}
  {{- if not (and $.Values.admitNodes (or (not $storage) (contains "--tls-ca-key" (toJson $storage.spec)))) }}
    {{- range $component, $first := dict "storage" (add1 $.Values.founders) "edge" 1 }}
      {{- range untilStep (int $first) (int (add1 (get $.Values $component).replicas)) 1 }}
        {{- $pod := printf "%s-%s-%d" $.Release.Name $component . }}
        {{- if not (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "node-%s" $pod)) }}
          {{- fail (printf "%s has to join. Set admitNodes first, in an upgrade that adds no pod." $pod) }}
        {{- end }}
      {{- end }}
    {{- end }}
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
