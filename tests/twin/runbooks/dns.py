"""A name server that has only SRV records (RFC 1035 and RFC 2782)."""

import socket
import struct
import threading

from runbooks.lab import ADDRESS
from runbooks.machines import DOMAIN

HEADER_BYTES, SRV, INTERNET, QUESTION_POINTER = 12, 33, 1, 0xC00C
FOUND, NO_SUCH_NAME = 0x8580, 0x8583


def encode(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in f"{name}.{DOMAIN}.".split("."))


def publish(service: str, port: int, machines: list) -> None:
    known = encode(f"_{service}._tcp") + struct.pack("!HH", SRV, INTERNET)
    targets = [struct.pack("!HHH", 0, 0, port) + encode(one.name) for one in machines]
    records = [struct.pack("!HHHIH", QUESTION_POINTER, SRV, INTERNET, 0, len(target)) + target for target in targets]
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((ADDRESS, 53))

    def serve():
        while True:
            query, client = server.recvfrom(4096)
            question = query[HEADER_BYTES : query.index(0, HEADER_BYTES) + 5]
            answers = records if question == known else []
            header = query[:2] + struct.pack("!5H", FOUND if answers else NO_SUCH_NAME, 1, len(answers), 0, 0)
            server.sendto(header + question + b"".join(answers), client)

    threading.Thread(target=serve, daemon=True).start()
