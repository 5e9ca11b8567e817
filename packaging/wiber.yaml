# The configuration of the wiber service. Check it with: wiber config check /etc/wiber/wiber.yaml
#
# Wiber has no TLS or authentication yet. Make it reachable only from a trusted network.

cluster: wiber
data_dir: /var/lib/wiber

# One node that only this machine can reach. HTTP uses port 8222, and other nodes use port 5222.
nodes:
  - { id: n1, host: 127.0.0.1, port: 4222 }

# For a cluster, list all nodes before the first start, use the same file on every machine, and
# set each machine's node ID in /etc/default/wiber.
#
# nodes:
#   - { id: n1, host: 10.0.0.1, port: 4222 }
#   - { id: n2, host: 10.0.0.2, port: 4222 }
#   - { id: n3, host: 10.0.0.3, port: 4222 }

# On `systemctl stop`, clients get this long to move to other nodes. Keep the duration at least
# 15 seconds below the unit's TimeoutStopSec, which is 150 seconds.
lame_duck: { duration: 30s, grace: 5s }
