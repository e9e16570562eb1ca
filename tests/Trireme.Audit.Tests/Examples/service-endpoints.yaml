bad:
- Deployment/web: {runsOn: []}
- Service/web: {spec: {externalIPs: [192.0.2.4]}}
good:
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
