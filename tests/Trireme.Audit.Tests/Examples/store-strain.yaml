bad:
- Node/s1: {facts: {member: {strain: the leader changes more than once an hour}}}
good:
- Node/s1: {facts: {member: {}}}
