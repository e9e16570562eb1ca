bad:
- Node/s1: {facts: {member: {freePercent: 70}}}
good:
- Node/s1: {facts: {member: {freePercent: 30}}}
