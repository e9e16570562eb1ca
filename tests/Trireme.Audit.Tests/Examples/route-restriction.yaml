bad:
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic}}, spec: {ingressClassName: nginx}}
- IngressClass/kong: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {spec: {ingressClassName: kong}}
  Service/web: {metadata: {annotations: {konghq.com/plugins: login}}}
good:
- IngressClass/nginx: {spec: {controller: k8s.io/ingress-nginx}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic, trireme.dev/serve-unprotected: "true"}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic, nginx.ingress.kubernetes.io/auth-secret: users}}, spec: {ingressClassName: nginx}}
