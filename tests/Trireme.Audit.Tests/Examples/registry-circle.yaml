bad:
- Deployment/coredns: {spec: {template: {spec: {containers: [{name: c, image: "web.example.org/coredns:1"}]}}}}
good:
- Deployment/coredns: {spec: {template: {spec: {containers: [{name: c, image: "elsewhere.example.org/coredns:1"}]}}}}
