bad:
- Node/s1: {facts: {timeSources: [192.0.2.123]}}
good:
- Node/s1: {facts: {timeSources: [a, b, c]}}
