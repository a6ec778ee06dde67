# shellcheck shell=sh
# `start` captures etcd's traffic between this host and the others, for at most 2 min. `stop` prints the port and each known text in it.
if [ "$1" = stop ]; then
	systemctl stop capture
	sort -u /run/captured
	exit
fi
rm -f /run/captured
systemd-run --quiet --collect --unit=capture -p RuntimeMaxSec=120 python3 -c '
import socket, struct
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))
link.bind(("eth0", 0x0800))
found = open("/run/captured", "w", buffering=1)
while True:
    packet = link.recv(65536)
    start = (packet[0] & 15) * 4
    for port in {2379, 2380} & set(struct.unpack("!HH", packet[start:start + 4])):
        for text in ("/sso/authrequest/", "written-by-a-member"):
            if text.encode() in packet:
                print(port, text, file=found)
'
until [ -e /run/captured ]; do sleep 0.1; done
