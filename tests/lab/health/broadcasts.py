"""Prints the broadcasts of ARP and neighbour discovery on eth0 in one minute, and this host's new TCP connections."""

import select
import socket
import time
from pathlib import Path


def connections():
    names, values = [line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line.startswith("Tcp:")]
    return sum(int(value) for name, value in zip(names, values, strict=True) if name.endswith("Opens"))


link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
link.bind(("eth0", 0))
before, end, broadcasts = connections(), time.monotonic() + 60, 0
while (left := end - time.monotonic()) > 0 and select.select([link], [], [], left)[0]:
    frame = link.recv(64)
    is_discovery = frame[12:14] == b"\x86\xdd" and frame[20] == 58 and frame[54] in (135, 136)
    broadcasts += frame[0] & 1 and (frame[12:14] == b"\x08\x06" or is_discovery)
print(broadcasts, connections() - before)
