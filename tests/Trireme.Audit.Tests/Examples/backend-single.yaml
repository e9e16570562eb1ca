bad:
- Deployment/hook: {runsOn: [s1], spec: {replicas: 1}}
- Deployment/web: {runsOn: [s1, s1]}
  APIService/v1.example.org: {spec: {group: example.org, version: v1, service: {namespace: default, name: web}}}
good:
- Deployment/hook: {runsOn: [s1], spec: {replicas: 1}}
  ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, failurePolicy: Ignore}]}
