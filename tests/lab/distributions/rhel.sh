# shellcheck shell=sh
# Makes a Debian host look like a minimal RHEL 8. dnf and rpm are real; the packages contain links to Debian's programs. It follows package.sh.
set -eu

# script PATH : installs its input as a program.
script() {
	{ echo '#!/bin/sh' && cat; } >"$1"
	chmod 755 "$1"
}

# old_program NAME BANNER PATTERN : removes a program. Its replacement reports another version, and rejects keywords of later ones.
old_program() {
	mv "/usr/sbin/$1" "/srv/programs/real/$1"
	script "/srv/programs/$1" <<-SCRIPT
		[ "\${1:-}" != -v ] || { echo '$2'; exit; }
		for file; do
			if [ -f "\$file" ] && grep -E '^ *($3)' "\$file"; then echo 'unknown keyword'; exit 1; fi
		done
		exec /srv/programs/real/$1 "\$@"
	SCRIPT
}

use_dnf() {
	mkdir -p /srv/repository /srv/programs/real /etc/yum.repos.d /etc/dnf/vars
	createrepo_c -q /srv/repository
	printf '%s\n' '[lab]' name=lab baseurl=file:///srv/repository gpgcheck=0 metadata_expire=0 >/etc/yum.repos.d/lab.repo
	echo 8 >/etc/dnf/vars/releasever
	printf '%s\n' ID=kylin VERSION_ID=V10 >/etc/os-release
	mv /usr/bin/apt-get /usr/bin/dpkg-query /usr/bin/tar /usr/bin/cmp /usr/bin/pgrep /srv/programs/
	rm /etc/haproxy/haproxy.cfg
	old_program haproxy 'HA-Proxy version 1.8.27-493ce0b 2020/11/06' \
		'retry-on|http-request (return|disable-l7-retry|use-service)|http-check (connect|send|set-var)'
	old_program keepalived 'Keepalived v2.0.10 (11/12,2018)' vrrp_startup_delay
	ln -sf bash /usr/bin/sh
}

# HAProxy starts only if the boolean is on.
imitate_selinux() {
	echo 'echo Enforcing' | script /usr/sbin/getenforce
	script /usr/sbin/getsebool <<-'SCRIPT'
		if grep -qsx 1 "/srv/$1"; then echo "$1 --> on"; else echo "$1 --> off"; fi
	SCRIPT
	script /usr/sbin/setsebool <<-'SCRIPT'
		[ "$1" = -P ] && echo "$3" >"/srv/$2"
	SCRIPT
	sed -i '/^ExecStart=/i ExecStartPre=/bin/grep -qx 1 /srv/haproxy_connect_any' /lib/systemd/system/haproxy.service
}

# SSH sessions find no cgroup v2, and systemd filters no addresses.
imitate_cgroup_v1() {
	mkdir -p /etc/systemd/system/ssh.service.d /etc/systemd/system/service.d
	printf '%s\n' '[Service]' TemporaryFileSystem=/sys/fs/cgroup >/etc/systemd/system/ssh.service.d/cgroup.conf
	printf '%s\n' '[Service]' IPAddressDeny= IPAccounting=no >/etc/systemd/system/service.d/z-no-filter.conf
	systemctl daemon-reload
	systemctl restart ssh
}

add curl dnf rpm createrepo-c gnupg haproxy keepalived iptables nftables
systemctl disable --now haproxy keepalived
(cd /srv && apt-get download -qq age rclone && for file in ./*.deb; do dpkg-deb -x "$file" downloads; done)
use_dnf
mv /usr/sbin/iptables /usr/sbin/nft /srv/programs/
package haproxy 1.8.27 /usr/sbin/haproxy
package openssl-libs 3.0.1 /usr/lib/libssl-imitation
package openssh-server 8.7.1 /usr/lib/sshd-imitation
dnf -qy install openssl-libs openssh-server
package openssl-libs 3.2.2 /usr/lib/libssl-imitation
package openssh-server 8.7.2 /usr/lib/sshd-imitation
package keepalived 2.0.10 /usr/sbin/keepalived 'Requires: openssl-libs >= 3.2'
package tar 1.30 /usr/bin/tar
package nftables 1.0.4 /usr/sbin/nft
package iptables-nft 1.8.5 /usr/sbin/iptables 'Provides: iptables'
package iptables-legacy 1.8.6 /usr/sbin/iptables 'Provides: iptables'
echo 'echo Docker version 18.09.0, build 172f8da' | script /srv/programs/docker
package docker-engine 18.09.0 /usr/bin/docker
imitate_selinux
imitate_cgroup_v1
sed -i '1i export TMOUT=1' /root/.bashrc
