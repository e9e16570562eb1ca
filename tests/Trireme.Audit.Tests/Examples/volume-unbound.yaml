bad:
- PersistentVolumeClaim/data: {status: {phase: Lost}}
- PersistentVolumeClaim/data: {status: {phase: Pending}}
good:
- PersistentVolumeClaim/unused: {status: {phase: Pending}}
