bad:
- Service/hook: null
- Deployment/hook: {runsOn: []}
good:
- Service/hook: null
  ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, failurePolicy: Ignore}]}
