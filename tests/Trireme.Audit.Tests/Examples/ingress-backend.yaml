bad:
- Service/web: null
- Service/web: {spec: {ports: [{port: 80, $patch: delete}, {port: 8080}]}}
good:
- Ingress/web: {spec: {defaultBackend: {service: {name: redirect, port: {name: use-annotation}}}}}
- Service/web: {spec: {type: ExternalName, externalName: web.example.com, selector: null, ports: null}}
