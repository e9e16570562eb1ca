bad:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, livenessProbe: {httpGet: {port: http}}}]}}}}
good:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, livenessProbe: {httpGet: {port: 8081}}}]}}}}
