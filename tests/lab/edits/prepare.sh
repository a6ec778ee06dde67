#!/bin/sh
# Gives a host a second port of sshd, and a second address whose last number is higher by 100.
set -eu
printf 'Port 22\nPort 2222\n' >/etc/ssh/sshd_config.d/ports.conf
systemctl reload ssh
address=$(ip -o -4 address show dev eth0 | awk '{ sub("/.*", "", $4); print $4; exit }')
ip address replace "${address%.*}.$((${address##*.} + 100))/24" dev eth0
