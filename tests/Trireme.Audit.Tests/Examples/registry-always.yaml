bad:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, image: "web:latest"}]}}}}
good:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, image: "web:2"}]}}}}
