bad:
- Pod/kube-apiserver: {spec: {containers: [{name: c, args: [--encryption-provider-config=/e]}], volumes: [{name: v, hostPath: {path: /run/kms}}]}}
  Deployment/web: {spec: {template: {spec: {volumes: [{name: v, hostPath: {path: /run/kms}}]}}}}
- Pod/kube-apiserver: {spec: {containers: [{name: c, args: ["--oidc-issuer-url=https://web.example.org/dex"]}]}}
good:
- Pod/kube-apiserver: {spec: {containers: [{name: c, args: ["--oidc-issuer-url=https://elsewhere.example.org"]}]}}
