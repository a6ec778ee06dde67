# shellcheck shell=sh
# The commands of Kuboard's manual for QuestDB and a replica. Arguments: what, mirror, network, tag of the image.
# Only older installations publish the UDP port.
set -e
mirror=$2 network=$3 tag=$4
case $1 in
questdb)
	cd ~
	arch=$(dpkg --print-architecture)
	curl -fsSOL "$mirror/questdb-6.6.1-rt-linux-$arch.tar.gz"
	tar -xf "questdb-6.6.1-rt-linux-$arch.tar.gz"
	cd ~/"questdb-6.6.1-rt-linux-$arch/bin"
	# The lab's short script stays in the foreground; the original has `start`.
	setsid nohup ./questdb.sh >/dev/null 2>&1 </dev/null &
	;;
replica)
	curl -fsSL "$mirror/kuboard-standin-$tag.tar.gz" | docker load -q
	docker tag "eipwork/kuboard:$tag" eipwork/kuboard:v3
	etcd1_ip=$network.11
	etcd2_ip=$network.12
	etcd3_ip=$network.13
	questdb_ip=$network.13
	kuboard_1_ip=$network.11
	kuboard_2_ip=$network.12
	loadbalancer_ip=$network.20
	docker run -d \
		--restart=unless-stopped \
		--name=kuboard \
		-p 80:80/tcp \
		-p 10081:10081/tcp \
		-p 10081:10081/udp \
		-e KUBOARD_SSO_CLIENT_SECRET="7e5514b1a1c70c779c7a32b9" \
		-e KUBOARD_ENDPOINT="http://${loadbalancer_ip}:80" \
		-e KUBOARD_AGENT_SERVER_TCP_PORT="10081" \
		-e KUBOARD_AGENT_ENDPOINT="${kuboard_1_ip}:10081,${kuboard_2_ip}:10081" \
		-e KUBOARD_ETCD_ENDPOINTS="${etcd1_ip}:2379,${etcd2_ip}:2379,${etcd3_ip}:2379" \
		-e KUBOARD_QUEST_DB_URI="postgresql://admin:quest@${questdb_ip}:8812/qdb" \
		-v /root/kuboard-data:/data \
		eipwork/kuboard:v3
	;;
esac
