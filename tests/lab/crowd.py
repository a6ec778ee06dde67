"""crowd.py ADDRESS COUNT PORT... opens COUNT WebSockets, prints how many were accepted, and keeps them silent for up to 15 min."""
import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor

address, count, *ports = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.check_hostname = False
tls.verify_mode = ssl.CERT_NONE
REQUEST = (
    f"GET /terminal HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
).encode()


def open_terminal(number):
    port = int(ports[number % len(ports)])
    try:
        connection = socket.create_connection((address, port), timeout=60)
        if port == 443:
            connection = tls.wrap_socket(connection)
        connection.sendall(REQUEST)
        return connection if connection.recv(1024).startswith(b"HTTP/1.1 101") else None
    except OSError:
        return None


with ThreadPoolExecutor(50) as pool:
    terminals = [terminal for terminal in pool.map(open_terminal, range(int(count))) if terminal]
print(len(terminals), flush=True)
time.sleep(900)
