"""Replies with its process id, to a node's calls or to connections on a port."""
import json
import os
import socket
import sys

if len(sys.argv) > 1:
    with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server:
        while True:
            with server.accept()[0] as connection:
                connection.sendall(f"{os.getpid()}\n".encode())

print('{"type":"ready"}', flush=True)
for line in sys.stdin:
    message = json.loads(line)
    if message["type"] == "call":
        print(json.dumps({"type": "reply", "id": message["id"], "body": os.getpid()}), flush=True)
