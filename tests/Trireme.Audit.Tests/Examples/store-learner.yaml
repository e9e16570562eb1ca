bad:
- Node/s3: {facts: {member: {isLearner: true}}}
good:
- Node/s3: {facts: {member: {isLearner: false}}}
