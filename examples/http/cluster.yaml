# Three nodes on one machine, each with an HTTP port for applications. To start them, run:
#   wiber cluster up --config examples/http/cluster.yaml
# docs/how-to/run-a-job-queue-with-curl.md uses this cluster.
nodes:
  - { id: n1, host: 127.0.0.1, port: 9101, app_port: 14101 }
  - { id: n2, host: 127.0.0.1, port: 9102, app_port: 14102 }
  - { id: n3, host: 127.0.0.1, port: 9103, app_port: 14103 }
