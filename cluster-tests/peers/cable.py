"""A device behind a box, and its servers.

`cable.py serve PORT LOG ADDRESS...`    answers TCP and UDP with whom it sees, and logs that
`cable.py tcp|udp ADDRESS PORT TEXT N`  sends TEXT N times in one message, and prints the answer
`cable.py stream PORT TEXT ADDRESS...`  sends TEXT over TCP, UDP and in fragments until it is killed
`cable.py push PORT ADDRESS TEXT`       sends TEXT in fragments, from and to this UDP port
`cable.py hold listen|connect ADDRESS PORT`  has one idle connection, and prints how it ends
`cable.py frames PORT_NAME TEXT`        sends link-layer frames, tags and fragments with TEXT
"""
import contextlib
import itertools
import socket
import struct
import sys
import threading
import time


def open_socket(address, kind):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.socket(family, socket.SOCK_STREAM if kind == "tcp" else socket.SOCK_DGRAM)


def serve(port, log, *addresses):
    log = open(log, "a", buffering=1)

    def answer(source, message):
        log.write(f"{source[0]} said {message[:16].decode()}\n")
        return f"{source[0]} said ".encode() + message

    def run(server, kind):
        while True:
            with contextlib.suppress(OSError):
                if kind == "udp":
                    message, source = server.recvfrom(65535)
                    server.sendto(answer(source, message), source)
                    continue
                client, source = server.accept()
                with client:
                    client.settimeout(1)
                    client.sendall(answer(source, client.makefile("rb").readline().strip()))

    for address, kind in itertools.product(addresses, ["tcp", "udp"]):
        server = open_socket(address, kind)
        # So that it can also stand at a router, in the place of a gateway.
        server.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
        server.bind((address, int(port)))
        if kind == "tcp":
            server.listen()
        threading.Thread(target=run, args=(server, kind)).start()


def exchange(client, address, port, message, seconds):
    client.settimeout(seconds)
    client.connect((address, int(port)))
    if client.type == socket.SOCK_DGRAM:
        client.send(message)
        return client.recv(65535)
    client.sendall(message + b"\n")
    return client.makefile("rb").read()


def stream(port, text, *addresses):
    datagrams = {address: open_socket(address, "udp") for address in addresses}
    for address in itertools.cycle(addresses):
        for count in [1, 500]:
            with contextlib.suppress(OSError):
                exchange(datagrams[address], address, port, text.encode() * count, 0.02)
        with contextlib.suppress(OSError), open_socket(address, "tcp") as client:
            exchange(client, address, port, text.encode(), 0.1)
        time.sleep(0.02)


def push(port, address, text):
    sender = open_socket(address, "udp")
    sender.bind(("", int(port)))
    sender.sendto(text.encode() * 500, (address, int(port)))


def hold(role, address, port):
    peer = open_socket(address, "tcp")
    if role == "listen":
        peer.bind((address, int(port)))
        peer.listen()
        peer, _ = peer.accept()
    else:
        while peer.connect_ex((address, int(port))):
            time.sleep(0.05)
    print("open", flush=True)
    try:
        peer.recv(1)
    except ConnectionResetError:
        print("reset")


def frames(name, text):
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    link.bind((name, 0))

    def send(to, rest):
        link.send((bytes.fromhex(to) + link.getsockname()[4] + rest).ljust(60, b"\0"))

    def tagged(port, payload):
        udp = struct.pack("!4H", 4000, port, 8 + len(payload), 0) + payload
        words = [0x4500, 20 + len(udp), 0, 0, 0x4011, 0, 0x0A01, 0x0040, 0x0A03, 0x0007]
        words[5] = 0xFFFF - sum(words) % 0xFFFF
        send("020000000001", bytes.fromhex("8100 0007 0800") + struct.pack("!10H", *words) + udp)

    def fragments(ip_id, port, positions, payload):
        for position in positions:
            body = struct.pack("!4H", 4000, port, 192, 0) + payload.ljust(56)
            offset = (0x2000 if position < 2 else 0) + 8 * position
            words = [0x4500, 84, ip_id, offset, 0x4011, 0, 0x0A01, 0x0040, 0x0A03, 0x0007]
            words[5] = 0xFFFF - sum(words) % 0xFFFF
            send("020000000001", b"\x08\x00" + struct.pack("!10H", *words) + body)

    # A route's datagram reuses the id of an unfinished one, and of a complete one.
    for ip_id, unrouted, routed in [(1, [0], [0, 1, 2]), (2, [0, 1, 2], [2, 1])]:
        fragments(ip_id, 9, unrouted, b"")
        fragments(ip_id, 2575, routed, text.encode())

    # Two datagrams with one id are interleaved, whichever fragment of the route's comes first.
    for ip_id, first, rest in [(3, [0], [1, 2]), (4, [2], [1, 0])]:
        fragments(ip_id, 2575, first, text.encode())
        fragments(ip_id, 9, [0], b"")
        fragments(ip_id, 2575, rest, text.encode())

    send("0180c2000003", b"\x88\x8eframe-eapol")
    send("0180c2000000", b"\x00\x2eframe-stp")
    send("01000ccccccc", b"\x00\x2eframe-cdp")
    send("0180c2000002", b"\x88\x09frame-lacp")
    tagged(2575, text.encode())
    tagged(9, b"frame-tagged")


verb, *arguments = sys.argv[1:]
if verb in ["tcp", "udp"]:
    address, port, text, count = arguments
    with open_socket(address, verb) as client:
        print(exchange(client, address, port, text.encode() * int(count), 0.7).decode(), end="")
else:
    verbs = {"serve": serve, "stream": stream, "push": push, "hold": hold, "frames": frames}
    verbs[verb](*arguments)
