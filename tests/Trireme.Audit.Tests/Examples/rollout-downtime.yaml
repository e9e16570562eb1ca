bad:
- Deployment/web: {spec: {strategy: {type: Recreate}}}
- Deployment/web: {spec: {strategy: {rollingUpdate: {maxUnavailable: 100%}}}}
good:
- Deployment/web: {spec: {strategy: {rollingUpdate: {maxUnavailable: 50%}}}}
