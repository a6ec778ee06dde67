#!/bin/sh
# Sets up a firewall on a lab host as its users do.
#   install | off | reload | incoming | forwarded | outgoing      with $firewall: ufw, firewalld, nftables or iptables
# shellcheck disable=SC2154  # the test sets $firewall
set -eu

ufw_off() {
	ufw --force reset
	rm -f /etc/ufw/*.rules.*
	iptables -F DOCKER-USER || true
}
ufw_reload() { ufw reload; }
ufw_incoming() { ufw allow ssh && ufw --force enable; }
ufw_outgoing() { ufw default allow incoming && ufw default deny outgoing && ufw --force enable; }
# Docker bypasses ufw, unless its chain for users leads there.
ufw_forwarded() {
	printf '%s\n' '*filter' ':ufw-user-forward - [0:0]' ':DOCKER-USER - [0:0]' \
		'-A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN' '-A DOCKER-USER -j ufw-user-forward' \
		'-A DOCKER-USER -j DROP' COMMIT >>/etc/ufw/after.rules
	ufw default allow incoming && ufw --force enable
}

firewalld_off() {
	systemctl disable --now firewalld
	rm -f /etc/firewalld/zones/* /etc/firewalld/policies/* /etc/firewalld/direct.xml
	sed -i 's/^DefaultZone=.*/DefaultZone=public/' /etc/firewalld/firewalld.conf
}
firewalld_reload() { firewall-cmd --reload; }
firewalld_incoming() { systemctl enable --now firewalld && firewall-cmd --state; }
firewalld_policy() {
	sed -i 's/^DefaultZone=.*/DefaultZone=trusted/' /etc/firewalld/firewalld.conf
	echo "<policy target='REJECT'><ingress-zone name='$1'/><egress-zone name='ANY'/></policy>" >/etc/firewalld/policies/closed.xml
	firewalld_incoming
}
firewalld_outgoing() { firewalld_policy HOST; }
# A policy never stops the ports that Docker publishes, so users add a direct rule.
firewalld_forwarded() {
	chain="ipv='ipv4' table='filter' chain='DOCKER-USER'"
	echo "<direct><chain $chain/><rule $chain priority='0'>-o br-kuboard -m conntrack --ctstate NEW -j DROP</rule></direct>" >/etc/firewalld/direct.xml
	firewalld_policy ANY
}

nftables_off() { systemctl disable --now nftables; }
nftables_reload() { systemctl reload nftables; }
nftables_chain() {
	printf 'flush ruleset\ntable inet filter {\nchain %s {\ntype filter hook %s priority 0; policy drop;\n%s\n}\n}' "$1" "$1" "$2" >/etc/nftables.conf
	systemctl enable --now nftables
}
nftables_incoming() { nftables_chain input 'iif lo accept; ct state vmap { established : accept, invalid : drop }; tcp dport { 22, 8000-8100 } accept'; }
nftables_forwarded() { nftables_chain forward ''; }
nftables_outgoing() { nftables_chain output 'ct state established,related accept'; }

iptables_off() {
	rm -f /etc/iptables/rules.v4
	printf '%s\n' '*filter' ':INPUT ACCEPT' ':FORWARD ACCEPT' ':OUTPUT ACCEPT' COMMIT | iptables-restore
}
iptables_reload() { netfilter-persistent reload; }
iptables_rules() {
	printf '%s\n' '*filter' ':INPUT ACCEPT [0:0]' ':FORWARD ACCEPT [0:0]' "$@" COMMIT >/etc/iptables/rules.v4
	iptables_reload
}
# Modelled on the images of Oracle Cloud.
iptables_incoming() {
	iptables_rules ':OUTPUT ACCEPT [0:0]' '-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT' '-A INPUT -i lo -j ACCEPT' \
		'-A INPUT -p tcp -m state --state NEW --dport 22 -j ACCEPT' '-A INPUT -j REJECT --reject-with icmp-host-prohibited' \
		'-A FORWARD -j REJECT --reject-with icmp-host-prohibited' '-A OUTPUT -d 169.254.0.0/16 -p tcp -j REJECT --reject-with tcp-reset'
}
iptables_forwarded() { iptables_rules ':OUTPUT ACCEPT [0:0]' ':DOCKER-USER - [0:0]' '-A DOCKER-USER -j DROP'; }
iptables_outgoing() { iptables_rules ':OUTPUT DROP [0:0]' '-A OUTPUT -o lo -j ACCEPT' '-A OUTPUT -p tcp --sport 22 -j ACCEPT'; }

if [ "$1" = install ]; then
	case $firewall in iptables) package=iptables-persistent ;; *) package=$firewall ;; esac
	# The package must not start its service.
	printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$package"
	rm /usr/sbin/policy-rc.d
	systemctl try-reload-or-restart dbus
	set -- off
fi
"${firewall}_$1"
