# Keeps steps from cutting off the administrator. A step undoes its change itself, because the connection may already be lost.

# ssh_client : prints the address that this login comes from. sudo removes the variable, so the parents of this shell are asked.
ssh_client() {
	client_pid=$$ client_line=${SSH_CONNECTION:-}
	while [ -z "$client_line" ] && [ "${client_pid:-1}" -gt 1 ]; do
		client_pid=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$client_pid/status")
		client_line=$(tr '\0' '\n' <"/proc/$client_pid/environ" | sed -n 's/^SSH_CONNECTION=//p')
	done
	printf '%s\n' "${client_line%% *}"
} 2>/dev/null

# route_to ADDRESS : prints the interface that its packets leave by.
route_to() { ip -o route get "$1" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p'; }

# keeping_route COMMAND... : runs a command that may start Docker. If a bridge then takes the packets for this login, Docker is stopped again.
keeping_route() {
	route_client=$(ssh_client) || true
	route_before=$(route_to "$route_client")
	"$@"

	route_now=$(route_to "$route_client")
	case $route_now in "$route_before") return 0 ;; docker0 | br-*) ;; *) return 0 ;; esac
	for route_unit in docker.socket docker.service; do systemctl disable --quiet --now "$route_unit" 2>/dev/null || true; done
	ip link delete "$route_now"
	fail "Docker's bridge $route_now took the route to $route_client, where you connect from, so Docker was stopped and disabled." \
		"Give Docker other networks with bip and default-address-pools in /etc/docker/daemon.json, then run kuboard-ha up again"
}

# breaks_sshd SIMULATION : whether dnf would bring another minor release of OpenSSL, but no new sshd. Before RHEL 9.4, sshd then refuses
# every login (https://github.com/kubernetes-sigs/kubespray/pull/11732).
breaks_sshd() {
	openssl_new=$(printf '%s\n' "$1" | tr -s ' \n' '  ' | sed -nE 's/.* openssl-libs (x86_64|aarch64|noarch) ([0-9]+:)?([0-9]+(\.[0-9]+)?).*/\3/p')
	[ -n "$openssl_new" ] && openssl_old=$(rpm -q --qf '%{VERSION}.' openssl-libs) || return 1

	case $openssl_old in "$openssl_new".*) return 1 ;; esac
	case $1 in *' openssh-server'*) return 1 ;; esac
}

# keeping_sshd COMMAND... : runs a command that installs packages. If sshd then no longer starts, dnf takes the installation back.
keeping_sshd() {
	sshd_worked=true
	sshd -t >/dev/null 2>&1 || sshd_worked=false
	"$@" || return
	if ! $sshd_worked || sshd_error=$(sshd -t 2>&1); then return 0; fi

	if dnf -y history undo last >/dev/null 2>&1 && sshd -t; then fail "the installation was undone, because sshd did not start with it: $sshd_error"; fi
	fail "sshd no longer starts: $sshd_error. Keep your open connections to this host, and upgrade openssh-server in one of them"
}
