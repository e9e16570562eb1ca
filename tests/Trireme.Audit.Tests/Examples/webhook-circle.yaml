bad:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, namespaceSelector: null}]}
good:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, namespaceSelector: null, objectSelector: {matchLabels: {app: web}}}]}
