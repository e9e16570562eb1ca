bad:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, ports: [{containerPort: 80, hostPort: 80}]}]}}}}
good:
- DaemonSet/node-local-dns: {spec: {template: {spec: {containers: [{name: c, ports: [{containerPort: 53, hostPort: 53}]}]}}}}
