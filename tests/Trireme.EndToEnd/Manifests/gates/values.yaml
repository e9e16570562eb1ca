edition: first
width: 1
