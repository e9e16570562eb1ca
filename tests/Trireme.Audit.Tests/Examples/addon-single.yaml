bad:
- Deployment/web: {runsOn: [s1], spec: {replicas: 1, template: {spec: {containers: [{name: c, args: [--leader-elect]}]}}}}
- Deployment/web: {runsOn: [s1], spec: {replicas: 1}}
  Lease/operator: {spec: {holderIdentity: web-0_1234}}
- Deployment/web: {runsOn: [s1], spec: {replicas: 1, template: {spec: {containers: [{name: c, args: [--leader-election-namespace=a]}]}}}}
good:
- Deployment/web: {runsOn: [s1], spec: {replicas: 1, template: {spec: {containers: [{name: c, args: [--leader-elect=false]}]}}}}
- Deployment/web: {runsOn: [s1], spec: {replicas: 1, template: {spec: {containers: [{name: c, args: [--leader-election-namespace=a, --leader-elect=false]}]}}}}
