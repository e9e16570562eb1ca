bad:
- Inventory: {errorShare: 0.04}
good:
- Inventory: {errorShare: 0.001}
