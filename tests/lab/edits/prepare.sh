#!/bin/sh
# Gives a host a second port of sshd, and a second address whose last number is higher by 100.
set -eu
printf 'Port 22\nPort 2222\n' >/etc/ssh/sshd_config.d/ports.conf
systemctl reload ssh
address=$(ip -o -4 address show dev eth0 | awk '{ sub("/.*", "", $4); print $4; exit }')
ip address replace "${address%.*}.$((${address##*.} + 100))/24" dev eth0

# All hosts share this limit of the kernel. If `up` raised it, the first host of QuestDB would get a file that its successor lacks.
least_maps=1048576
[ "$(sysctl -n vm.max_map_count)" -ge "$least_maps" ] || sysctl -qw "vm.max_map_count=$least_maps"
