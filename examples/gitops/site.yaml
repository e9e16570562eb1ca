# The shop's public name, and the automatic rollback of its releases. Trireme orders the certificate.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  tls: [{hosts: [shop.example.org], secretName: shop-tls}]
  rules:
    - host: shop.example.org
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {name: http}}}}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, annotations: {trireme.dev/auto-rollback: "true"}}
