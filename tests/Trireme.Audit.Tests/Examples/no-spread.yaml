bad:
- Deployment/web: {spec: {template: {spec: {topologySpreadConstraints: null}}}}
good:
- Deployment/web: {spec: {template: {spec: {topologySpreadConstraints: null, containers: [{name: c, ports: [{containerPort: 80, hostPort: 80}]}]}}}}
