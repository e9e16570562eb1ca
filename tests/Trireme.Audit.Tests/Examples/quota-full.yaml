bad:
- ResourceQuota/q: {spec: {hard: {pods: "2"}}, status: {used: {pods: "2"}}}
good:
- ResourceQuota/q: {spec: {hard: {pods: "3"}}, status: {used: {pods: "2"}}}
