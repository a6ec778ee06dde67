# shellcheck shell=sh
# Makes a Kubernetes node as kubeadm's users have it: containerd from Docker's package, which conflicts with Debian's, and firewalld.
# firewalld deletes the rules that lead to the lab's name server.
apt-config shell proxy Acquire::http::Proxy | cat - /etc/apt/sources.list /etc/apt/sources.list.d/* 2>/dev/null |
	grep -oE '://[A-Za-z0-9.-]+' | cut -c 4- | sort -u | while read -r name; do
	getent ahostsv4 "$name" | awk -v name="$name" 'NR == 1 { print $1, name }'
done >/root/names
cat /root/names >>/etc/hosts
add firewalld iptables curl runc
cd /root || exit
apt-get download -qq containerd
dpkg-deb -R containerd_*.deb package
sed -i 's/^Package: .*/Package: containerd.io\nConflicts: containerd/' package/DEBIAN/control
dpkg-deb -Znone -b package containerd.io.deb >/dev/null
dpkg -i containerd.io.deb >/dev/null
systemctl enable --now containerd firewalld
