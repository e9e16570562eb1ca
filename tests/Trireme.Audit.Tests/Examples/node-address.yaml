bad:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, clientConfig: {service: null, url: "https://192.0.2.4:8443/"}}]}
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, image: "192.0.2.4:5000/web:1"}]}}}}
- Service/web: {spec: {externalIPs: [192.0.2.4]}}
good:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, args: ["--peers=192.0.2.1:80,192.0.2.2:80"]}]}}}}
