"""Connections that never authenticate: flood.py PORT RATE SECONDS

They come from 1,000 addresses of the loopback, so that no bound by address stops them. Every other one sends a ClientHello, and the rest
nothing; each is reset after two seconds. Prints how many were begun a second, and how many hellos went out a second.
"""
import collections, contextlib, resource, socket, ssl, struct, sys, time

port, rate, seconds = map(int, sys.argv[1:])
resource.setrlimit(resource.RLIMIT_NOFILE, (2 * rate + 100, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
outgoing = ssl.MemoryBIO()
with contextlib.suppress(ssl.SSLWantReadError):
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
hello = outgoing.read()

held, begun, hellos, began = collections.deque(), 0, 0, time.monotonic()
while (passed := time.monotonic() - began) < seconds:
    if begun > passed * rate:
        time.sleep(0.001)
        continue
    stranger = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    stranger.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    stranger.bind((f"127.1.{begun // 250 % 4}.{begun % 250 + 1}", 0))
    stranger.connect_ex(("127.0.0.1", port))
    if begun % 2:
        # It fails where the node's queue is full, or the node has closed already.
        with contextlib.suppress(OSError):
            stranger.send(hello)
            hellos += 1
    begun += 1
    held.append(stranger)
    if len(held) > 2 * rate:
        held.popleft().close()
print(begun / seconds, hellos / seconds)
