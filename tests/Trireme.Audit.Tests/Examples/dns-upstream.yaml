bad:
- Node/w1: {facts: {resolvers: [192.0.2.53]}}
good:
- Node/w1: {facts: {resolvers: [127.0.0.53]}}
