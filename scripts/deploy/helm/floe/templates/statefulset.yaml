{{- $name := include "floe.name" . }}
{{- $secrets := .Values.secrets }}
{{- $mounted := merge (dict "joinTokens" ($secrets.joinTokens | default (print $name "-join"))) (omit $secrets "adminToken") }}
{{- /* After helm upgrade --reuse-values, the values that chart 0.1.0 lacks are absent. */}}
{{- $stopWait := hasKey .Values "stopWaitSeconds" | ternary .Values.stopWaitSeconds 3600 | int }}
{{- $scheme := empty $secrets.tls | ternary "HTTP" "HTTPS" }}
{{- if and $secrets.tls (not $secrets.gossip) }}
{{- fail "secrets.tls requires secrets.gossip" }}
{{- end }}
{{- if and $secrets.clustersCa (not $secrets.tls) }}
{{- fail "secrets.clustersCa requires secrets.tls" }}
{{- end }}
{{- include "floe.checkAllowFrom" . }}
{{- $iceAndRMR := include "floe.servesIceAndRMR" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "floe.metadata" (list . $name) | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod of a new cluster is ready before the others run. With this policy an update does not wait for pods that are
  # down, so a pod that the majority depends on delays its own stop: see FLOE_STOP_WAIT.
  podManagementPolicy: Parallel
  {{- if semverCompare ">=1.23-0" .Capabilities.KubeVersion.Version }}
  minReadySeconds: 10
  {{- end }}
  selector:
    matchLabels:
      {{- include "floe.labels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "floe.labels" . | nindent 8 }}
        {{- if .Values.ric.enabled }}
        app: {{ .Values.ric.name }}
        release: {{ .Release.Name | quote }}
        {{- end }}
      annotations:
        checksum/config: {{ list .Values.ric.config .Values.rejoin | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "floe.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $stopWait 30 }}
      {{- with .Values.topologySpreadConstraints }}
      {{- $ownPods := dict "matchLabels" (include "floe.labels" $ | fromYaml) }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $ownPods) | toJson }}
        {{- end }}
      {{- end }}
      {{- $affinity := .Values.affinity | default dict }}
      affinity:
        {{- with $affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey $affinity "podAntiAffinity") }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ include "floe.otherPods" . | indent 14 | trim }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                {{- include "floe.otherPods" . | nindent 16 }}
          {{- end }}
        {{- end }}
      containers:
        - name: floe
          {{- include "floe.containerSettings" . | nindent 10 }}
          args:
            - start
            - --id=$(POD_NAME)
            - "--bind={{ if .Values.ipv6 }}::{{ else }}0.0.0.0{{ end }}"
            # Peers and route tables follow the IP without waiting for DNS caches. Ice proxies get the stable name.
            - --advertise=$(POD_IP)
            - --ice-published=$(POD_NAME).{{ include "floe.domain" . }}
            {{- if $iceAndRMR }}
            - --allow-from={{ join "," .Values.allowFrom | default (include "floe.privateRanges" .) }}
            {{- else }}
            - --ice=off
            - --rmr=off
            - --rtg=off
            - --rmr-topics=off
            {{- end }}
            {{- if .Values.metricsFrom }}
            - --allow-from=metrics={{ join "," .Values.metricsFrom }}
            {{- else if not $iceAndRMR }}
            # The listener needs a list, and loopback is always admitted.
            - --allow-from=metrics=127.0.0.1/32
            {{- end }}
            - --auto-remove={{ .Values.autoRemove }}
            - --metrics=:7481
            {{- if .Values.nats }}
            - --nats=:4222
            {{- end }}
            {{- if include "floe.servesWebSocket" . }}
            - --nats-ws=:4223
            {{- with .Values.natsWebSocket.origins }}
            - {{ print "--nats-ws-origins=" (join "," .) | quote }}
            {{- end }}
            {{- end }}
            {{- if not $secrets.tls }}
            - --insecure=peer,http
            {{- end }}
            {{- if $secrets.gossip }}
            - --gossip-key-file=/secrets/gossip/key
            {{- end }}
            {{- if $secrets.clustersCa }}
            - --clusters-ca=/secrets/clusters-ca/ca.crt
            {{- end }}
            {{- if $secrets.joinTokens }}
            - --join-token-file=/secrets/join-tokens/$(POD_NAME)
            {{- end }}
            {{- if .Values.routes }}
            - --routes-file=/routes/routes.rt
            {{- end }}
            {{- if .Values.ric.enabled }}
            - --nbi=:3800
            - --nbi-config=/cfg/rtmgr-config.yaml
            {{- if .Values.ric.standby }}
            - --rtg-standby
            {{- end }}
            {{- if .Values.ric.knownOnly }}
            - --rtg-known-only
            {{- end }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: {name: {{ $name }}-join}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: FLOE_STOP_WAIT, value: {{ eq $stopWait 0 | ternary "off" (printf "%ds" $stopWait) | quote }}}
            - {name: FLOE_JOIN_TOKEN_DIR, value: /secrets/join-tokens}
            {{- if $secrets.tls }}
            # In the environment, so that commands under kubectl exec use them too.
            {{- include "floe.tlsEnv" "$(POD_NAME)" | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: peer, containerPort: 7400}
            - {name: gossip, containerPort: 7400, protocol: UDP}
            - {name: api, containerPort: 7480}
            - {name: metrics, containerPort: 7481}
            {{- if $iceAndRMR }}
            - {name: ice, containerPort: 10000}
            - {name: rmrdata, containerPort: 4560}
            - {name: rmrroute, containerPort: 4561}
            - {name: rmrtopics, containerPort: 4563}
            {{- end }}
            {{- if .Values.nats }}
            - {name: nats, containerPort: 4222}
            {{- end }}
            {{- if include "floe.servesWebSocket" . }}
            - {name: nats-ws, containerPort: 4223}
            {{- end }}
            {{- if .Values.ric.enabled }}
            - {name: http, containerPort: 3800}
            {{- end }}
          # /healthz answers while the data directory loads, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /healthz, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
            {{- if semverCompare ">=1.25-0" .Capabilities.KubeVersion.Version }}
            # A hung process must not get the pod's long grace period.
            terminationGracePeriodSeconds: 30
            {{- end }}
          # /readyz would take every pod out of the Services when quorum is lost.
          readinessProbe:
            httpGet: {path: /readyz/traffic, port: api, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- range $kind, $secret := $mounted }}
            {{- if $secret }}
            - {name: {{ kebabcase $kind }}, mountPath: /secrets/{{ kebabcase $kind }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- if .Values.routes }}
            - {name: routes, mountPath: /routes, readOnly: true}
            {{- end }}
            {{- if .Values.ric.enabled }}
            - {name: rtmgrcfg, mountPath: /cfg, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- range $kind, $secret := $mounted }}
        {{- if $secret }}
        - name: {{ kebabcase $kind }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440, optional: {{ eq $kind "joinTokens" }}}
        {{- end }}
        {{- end }}
        {{- if .Values.routes }}
        - name: routes
          configMap: {name: {{ $name }}-routes}
        {{- end }}
        {{- if .Values.ric.enabled }}
        - name: rtmgrcfg
          configMap:
            name: {{ include "floe.ricConfigMap" . }}
            items: [{key: rtmgrcfg, path: rtmgr-config.yaml}]
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
