# A three-node cluster for development. See docs/how-to/install.md#run-a-container.
#
# The cluster has no TLS, so its ports are published only to this machine. To see the generated login,
# run `docker compose exec n1 wiber admin show`.
name: wiber

x-node: &node
  image: ${WIBER_IMAGE:-wiber:0.5.0}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  # A node needs up to 15 seconds to transfer its leadership and stop.
  stop_grace_period: 20s
  environment:
    # The first container generates this file, with which the nodes authenticate each other.
    WIBER_PEER_SECRET_FILE: /var/lib/wiber-peers/secret
    # For `docker compose exec n1 wiber ...`.
    WIBER_SERVER: nats://n1:4222,nats://n2:4223,nats://n3:4224
  # A node is healthy when it can store messages, which needs a majority.
  healthcheck:
    test: [CMD, wiber-health]
    interval: 2s
    timeout: 10s
    retries: 15
    start_period: 10m

services:
  n1:
    <<: *node
    command: serve --config /etc/wiber/wiber.yaml --node n1
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:8222:8222"]
    volumes: ["./wiber.yaml:/etc/wiber/wiber.yaml:ro,z", "n1:/var/lib/wiber", "peers:/var/lib/wiber-peers"]
  n2:
    <<: *node
    command: serve --config /etc/wiber/wiber.yaml --node n2
    ports: ["127.0.0.1:4223:4223", "127.0.0.1:8223:8223"]
    volumes: ["./wiber.yaml:/etc/wiber/wiber.yaml:ro,z", "n2:/var/lib/wiber", "peers:/var/lib/wiber-peers"]
  n3:
    <<: *node
    command: serve --config /etc/wiber/wiber.yaml --node n3
    ports: ["127.0.0.1:4224:4224", "127.0.0.1:8224:8224"]
    volumes: ["./wiber.yaml:/etc/wiber/wiber.yaml:ro,z", "n3:/var/lib/wiber", "peers:/var/lib/wiber-peers"]

volumes:
  n1:
  n2:
  n3:
  peers:
