bad:
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/proxy-body-size: 8MB}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/server-alias: www.example.com}}, spec: {ingressClassName: nginx}}
good:
- IngressClass/nginx: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/proxy-body-size: 8m}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {spec: {controller: k8s.io/ingress-nginx}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/server-alias: www.example.com}}, spec: {ingressClassName: nginx}}
