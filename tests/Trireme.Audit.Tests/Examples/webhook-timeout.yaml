bad:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, timeoutSeconds: 30}]}
good:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, timeoutSeconds: 15}]}
