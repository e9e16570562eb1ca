bad:
- Deployment/web: {runsOn: [s2, s2]}
- Deployment/web: {runsOn: [s1, w1]}
- Deployment/web: {runsOn: [s1]}
good:
- Deployment/web: {runsOn: [s1, s1, s2]}
