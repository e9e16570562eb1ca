bad:
- Deployment/web: {spec: {template: {spec: {tolerations: [{operator: Exists}]}}}}
- Deployment/web: {metadata: {annotations: {check.trireme.dev/max-outage: 2m}}, spec: {replicas: 1}}
good:
- Deployment/web: {metadata: {annotations: {check.trireme.dev/max-outage: 10m}}, spec: {replicas: 1}}
