bad:
- StatefulSet/db: {spec: {replicas: 2}}
good:
- StatefulSet/db: {spec: {replicas: 2}}
  Node/s1: {facts: {fences: true}}
