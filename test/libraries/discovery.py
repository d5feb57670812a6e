"""Writes with redis-py before and after a failover. Arguments: `sentinel` or `cluster`, and the ports."""
import sys

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

mode, *ports = sys.argv[1:]
addresses = [("127.0.0.1", int(port)) for port in ports]
retry = Retry(ConstantBackoff(0.05), 400)


def connect(protocol):
    if mode == "cluster":
        nodes = [redis.cluster.ClusterNode(*address) for address in addresses]
        return redis.RedisCluster(startup_nodes=nodes, protocol=protocol, retry=retry)
    options = {"protocol": protocol, "retry": Retry(ConstantBackoff(0), 0)}
    sentinel = redis.Sentinel(addresses, sentinel_kwargs=options, protocol=protocol, retry=retry)
    assert len(sentinel.discover_slaves("mymaster")) == 2
    return sentinel.master_for("mymaster")


def write(phase):
    for protocol, client in clients.items():
        for n in range(20):
            client.set(f"py:{protocol}:{phase}:{n}", n)


clients = {protocol: connect(protocol) for protocol in (2, 3)}
write("before")
print("ready", flush=True)
sys.stdin.readline()
write("after")
print([len(set(client.scan_iter("py:*"))) for client in clients.values()])
