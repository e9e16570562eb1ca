bad:
- Node/s1: {facts: {virtualAddresses: [{address: 192.0.2.100, followsHealth: false}]}}
good:
- Node/s1: {facts: {virtualAddresses: [{address: 192.0.2.100, followsHealth: true}]}}
