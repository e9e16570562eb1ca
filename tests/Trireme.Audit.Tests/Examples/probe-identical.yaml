bad:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, livenessProbe: {httpGet: {port: 80}}}]}}}}
good:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, livenessProbe: {httpGet: {port: 80}, failureThreshold: 9}}]}}}}
