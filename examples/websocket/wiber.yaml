# One node for the page in this folder. See docs/how-to/connect-from-a-browser.md.
nodes:
  - { id: n1, host: 127.0.0.1, port: 4222, websocket_port: 8080 }
websocket:
  allowed_origins: ["http://127.0.0.1:8000"]
  compression: true
