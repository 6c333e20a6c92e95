{{- /*
Founders and later storage nodes are one StatefulSet, because two would roll at the same time and stop two voters.

Pod K keeps its files in /node/nK. For a founder, that directory is mounted from the Secret. For any other pod it lies
on the volume, where the join writes them. The Secret's keys are mounted by name, so no pod can get a founding permit.

The pods share one template, and only a mount's source can depend on the pod. So /node/nK shows the directory nK-in-P of
the volume to pod P. The Secret fills it only where K is P, and the kubelet creates the others empty.
*/}}
{{- $this := list . "storage" }}
{{- $founders := untilStep 1 (int (add1 .Values.founders)) 1 }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-storage
  labels: {{- include "stakehold.labels" $this | nindent 4 }}
spec:
  {{- include "stakehold.nodeSet" $this | nindent 2 }}
  template:
    metadata: {{- include "stakehold.nodeMetadata" $this | nindent 6 }}
    spec:
      {{- include "stakehold.nodePod" $this | nindent 6 }}
      containers:
        - name: stakehold
          args:
            - serve
            - --config=/node/n$(POD_INDEX)/node.toml
            {{- if .Values.admitNodes }}
            - --tls-ca-key=/etc/stakehold/ca/ca.key
            {{- end }}
            {{- if .Values.ledgerLog.secret }}
            - --log-key=/etc/stakehold/log/log.key
            {{- end }}
            {{- include "stakehold.joinArgs" $this | nindent 12 }}
          {{- include "stakehold.nodeContainer" $this | nindent 10 }}
            - name: POD_INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          volumeMounts:
            - {name: node, mountPath: /node}
            {{- range $founders }}
            - {name: founders, mountPath: /node/n{{ . }}, subPathExpr: "n{{ . }}-in-$(POD_INDEX)", readOnly: true}
            {{- end }}
            {{- if .Values.admitNodes }}
            - {name: ca, mountPath: /etc/stakehold/ca, readOnly: true}
            {{- end }}
            {{- if .Values.ledgerLog.secret }}
            - {name: log, mountPath: /etc/stakehold/log, readOnly: true}
            {{- end }}
            {{- include "stakehold.nodeMounts" $this | nindent 12 }}
      volumes:
        - name: founders
          secret:
            secretName: {{ .Release.Name }}-founders
            defaultMode: 0440
            items:
              {{- range $founders }}
              {{- $directory := printf "n%d-in-%d" . . }}
              - {key: ca.pem, path: {{ $directory }}/ca.pem}
              - {key: founding.json, path: {{ $directory }}/founding.json}
              - {key: n{{ . }}.node.toml, path: {{ $directory }}/node.toml}
              - {key: n{{ . }}.node.pem, path: {{ $directory }}/node.pem}
              - {key: n{{ . }}.node.key, path: {{ $directory }}/node.key}
              {{- end }}
        {{- if .Values.admitNodes }}
        - name: ca
          secret:
            secretName: {{ .Release.Name }}-ca
            defaultMode: 0440
            items:
              - {key: ca.key, path: ca.key}
        {{- end }}
        {{- with .Values.ledgerLog.secret }}
        - name: log
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items:
              - {key: log.key, path: log.key}
        {{- end }}
        {{- include "stakehold.nodeVolumes" $this | nindent 8 }}
