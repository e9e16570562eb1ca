bad:
- Deployment/web: {runsOn: [s1 starting, s2 starting]}
- Service/web: {spec: {selector: {app: wep}}}
- Service/web: {spec: {ports: [{port: 80, targetPort: http}]}}
- Service/web: {spec: {type: LoadBalancer}}
good:
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
- Service/web: {spec: {ports: [{port: 80, targetPort: http}]}}
  Deployment/web: {spec: {template: {spec: {containers: [{name: c, ports: [{name: http, containerPort: 80}]}]}}}}
