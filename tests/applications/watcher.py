"""An application with python-etcd3, for ended_watches_test.py."""

import queue
import sys

import etcd3
from etcd3 import etcdrpc

endpoint, user, *keys = sys.argv[1:]
client = etcd3.client(*endpoint.split(":"))
metadata = [("hasleader", "true")]
if user:  # the library itself logs in only over TLS
    metadata.append(("token", etcdrpc.AuthStub(client.channel).Authenticate(etcdrpc.AuthenticateRequest(name=user, password=user)).token))
client.watcher = etcd3.watch.Watcher(etcdrpc.WatchStub(client.channel), metadata=metadata)
news = queue.Queue()
for key in keys:
    try:
        client.add_watch_callback(key, lambda response, key=key: news.put((key, response)), start_revision=1)
    except Exception as error:  # the library raises it here if it arrives before this thread has woken up
        news.put((key, error))
while keys:
    key, response = news.get()
    if isinstance(response, Exception):
        print("error", key, *repr(response).split(), flush=True)
        keys.remove(key)
    else:
        for event in response.events:
            print("event", key, event.value.decode(), flush=True)
