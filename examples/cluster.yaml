# A three-node cluster on one machine. To start it, run:
#   wiber cluster up --config examples/cluster.yaml
# docs/reference/configuration.md describes every key.
cluster: demo
nodes:
  # Clients connect to `port`. Other nodes use port + 1000, and the management API uses port + 4000.
  # Scripts and browsers publish and read with plain HTTP on `app_port`.
  - { id: n1, host: 127.0.0.1, port: 9101, app_port: 8101 }
  - { id: n2, host: 127.0.0.1, port: 9102, app_port: 8102 }
  - { id: n3, host: 127.0.0.1, port: 9103, app_port: 8103 }
data_dir: ./wiber-data
topics:
  - name: notifications
    description: User notifications
    retention: { max_age: 24h, max_bytes: 1GiB, max_messages: 1000000 }
    dedup: { window: 2m, by: id }
