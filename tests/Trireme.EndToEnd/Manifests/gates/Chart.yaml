apiVersion: v2
name: gates
version: 0.1.0
