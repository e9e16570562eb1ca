{{- /* The certificates are made once; an upgrade finds them in the cluster. */}}
{{- $tls := (lookup "v1" "Secret" .Release.Namespace "webhook").data }}
{{- if not $tls }}
{{- $name := printf "webhook.%s.svc" .Release.Namespace }}
{{- $ca := genCA "gates" 1 }}
{{- $own := genSignedCert $name nil (list $name) 1 $ca }}
{{- $tls = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata: {name: webhook}
type: kubernetes.io/tls
data: {{ toJson $tls }}
{{- range $kind, $verb := dict "Mutating" "stamp" "Validating" "check" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}WebhookConfiguration
metadata: {name: {{ $.Release.Name }} }
webhooks:
  - name: {{ $verb }}.chart.trireme.test
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 30
    # Its own kind in its own namespace: other tests share the cluster.
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ $.Release.Namespace }} }}
    rules: [{apiGroups: [chart.trireme.test], apiVersions: [v1], resources: [gates], operations: [CREATE, UPDATE]}]
    clientConfig:
      service: {namespace: {{ $.Release.Namespace }}, name: webhook, path: /{{ $verb }}/{{ $.Values.edition }} }
      caBundle: {{ get $tls "ca.crt" }}
{{- end }}
