"""Creates the state of `more.tar.xz`."""

import pathlib
import signal

from wibertests.sqs.support import write_root_key
from wibertests.upgrades.fixtures import Client, FixtureCluster
from wibertests.upgrades.more import additions, admin, exchanges, queues, standbys, users, workflows

CONFIGURATION = """\
cluster: fixture
data_dir: data
auth_timeout: 1m
remotes:
  - { name: primary, urls: ["nats://127.0.0.1:7113"], account: reserve }
  - { name: successor, urls: ["nats://127.0.0.1:7116"], account: former }
accounts: [{ name: reserve }, { name: former }]
authorization:
  no_auth_user: admin
  access_key_file: access.keys
  users:
    - { user: admin, password: admin, role: admin }
    - { user: reserve, password: reserve, account: reserve }
    - { user: former, password: former, account: former }
    - user: copier
      password: copier
      account: former
      permissions: { publish: ["$JS.API.STREAM.NAMES", "$JS.API.STREAM.EXPORT.*"] }
nodes:
  - { id: n1, $N1 }
  - { id: n2, $N2 }
  - { id: n3, $N3 }
"""


def generate_more():
    pathlib.Path("cluster.yaml.in").write_text(CONFIGURATION)
    write_root_key()
    # The nodes record their addresses, so these are below the ports that tests use.
    with FixtureCluster(ports=range(7_098, 7_113)) as cluster:
        client = Client(cluster.first)
        users.add(cluster, client)
        state = {"sqs": queues.add(cluster, client)}
        state["receipt"] = workflows.add(cluster, client)
        additions.add(cluster, client, state["sqs"]["key"])
        standbys.add(cluster)
        _connections, state["packets"] = exchanges.add(cluster, client)
        cluster.settle()
        cluster.wiber("backup", "--all-accounts", "--to", "backup")
        state["queues"] = queues.describe(cluster, client, state["sqs"]["key"], queues.past())
        state["workflows"] = workflows.describe(client)
        state["users"] = users.describe(cluster)
        state["standbys"] = standbys.describe(cluster)
        state["roles"] = standbys.describe_roles(cluster)
        cluster.stop("n3")
        cluster.stop("n1", "n2", how=signal.SIGKILL)
    state["admin"] = admin.add()
    return state
