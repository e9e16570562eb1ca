bad:
- ValidatingWebhookConfiguration/policy: {webhooks: [{name: policy.example.org, clientConfig: {service: null, url: "https://192.0.2.4:8443/"}}]}
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, image: "192.0.2.4:5000/web:1"}]}}}}
- Service/web: {spec: {externalIPs: [192.0.2.4]}}
- Service/web: {spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.4}]}}}
- Ingress/web: {status: {loadBalancer: {ingress: [{ip: 192.0.2.4}]}}}
- Ingress/web: {status: {loadBalancer: {ingress: [{hostname: w1}]}}}
good:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, args: ["--peers=192.0.2.1:80,192.0.2.2:80"]}]}}}}
- Service/web: {spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.4}, {ip: 192.0.2.2}]}}}
- Ingress/web: {status: {loadBalancer: {ingress: [{ip: 192.0.2.100}]}}}
- Service/web: {spec: {externalIPs: [192.0.2.4, 192.0.2.100]}}
- Service/web: {spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.4}]}}}
  Node/w1: {facts: {virtualAddresses: [{address: 192.0.2.4, followsHealth: true}]}}
