"""Counts with redis-py in cluster mode until a line arrives. Arguments: a port and the keys. Prints the rounds."""
import select
import sys

import redis

port, *keys = sys.argv[1:]
client = redis.RedisCluster(host="127.0.0.1", port=int(port))
rounds = 0
while not select.select([sys.stdin], [], [], 0.002)[0]:
    rounds += 1
    for key in keys:
        assert client.incr(key) == rounds
        assert int(client.get(key)) == rounds
    print(rounds, flush=True)
