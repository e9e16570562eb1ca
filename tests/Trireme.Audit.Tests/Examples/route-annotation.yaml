bad:
- IngressClass/nginx: {metadata: {annotations: {trireme.dev/address: shared}}, spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/proxy-body-size: 8MB}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {metadata: {annotations: {trireme.dev/address: shared}}, spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/server-alias: www.example.com}}, spec: {ingressClassName: nginx}}
- IngressClass/internal: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {spec: {ingressClassName: internal}}
- IngressClass/trireme: {spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {spec: {ingressClassName: trireme, tls: [{secretName: web}]}}
good:
- IngressClass/nginx: {metadata: {annotations: {trireme.dev/address: shared}}, spec: {controller: trireme.dev/ingress-controller}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/proxy-body-size: 8m}}, spec: {ingressClassName: nginx}}
- IngressClass/nginx: {spec: {controller: k8s.io/ingress-nginx}}
  Ingress/web: {metadata: {annotations: {nginx.ingress.kubernetes.io/server-alias: www.example.com}}, spec: {ingressClassName: nginx}}
