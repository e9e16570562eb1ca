bad:
- Pod/alone: {spec: {containers: [{name: c}]}}
good:
- Pod/once: {spec: {restartPolicy: Never, containers: [{name: c}]}}
