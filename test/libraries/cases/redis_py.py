"""Tests of redis-py. Arguments: the sockets of two instances, and an unused hash tag."""

import sys

import redis


def pipelines(a, b, key):
    assert a.pipeline().set(key, 5).incrbyfloat(key, 0.5).execute() == [True, 5.5]
    assert b.get(key) == "5.5"
    assert b.info()["db1"]["keys"] > 0


def transactions(a, b, key):
    seen = []

    def double(pipe):
        seen.append(int(pipe.get(key)))
        if len(seen) == 1:
            a.set(key, 21)
        pipe.multi()
        pipe.set(key, 2 * seen[-1])

    a.set(key, 1)
    b.transaction(double, key)
    assert (seen, a.get(key)) == ([1, 21], "42")


def messages(a, b, channel):
    with b.pubsub() as subscriber:
        subscriber.subscribe(channel)
        assert subscriber.get_message(timeout=10)["type"] == "subscribe"
        a.publish(channel, "hello")
        assert subscriber.get_message(timeout=10)["data"] == "hello"


def locks(a, b, key):
    with b.lock(key, timeout=60) as lock:
        assert lock.extend(60)
        assert not a.lock(key).acquire(blocking=False)
    assert a.lock(key).acquire(blocking=False)


def streams(a, b, key):
    a.xgroup_create(key, "workers", mkstream=True)
    entry = a.xadd(key, {"n": 1})
    assert b.xreadgroup("workers", "b", {key: ">"}, block=1000)
    assert a.xpending(key, "workers")["min"] == entry
    assert b.xack(key, "workers", entry) == 1


*paths, name = sys.argv[1:]
for protocol in (2, 3):
    options = {"db": 1, "protocol": protocol, "decode_responses": True}
    clients = [redis.Redis(unix_socket_path=path, **options) for path in paths]
    for test in (pipelines, transactions, messages, locks, streams):
        test(*clients, f"{name}:{test.__name__}:{protocol}")
    print(f"RESP{protocol} passed")
