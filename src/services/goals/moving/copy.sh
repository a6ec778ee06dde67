# Copies the data of a stopped container that has no volume. Arguments: container, folder.
copies=$STATE/old-kuboard
rm -rf "$copies"
(umask 077 && mkdir -p "$copies")
docker cp "$container:/data" "$copies/new"
if [ -L "$copies/new" ] || [ ! -d "$copies/new/etcd-data" ]; then fail "the container $container has no data of etcd in /data"; fi
sync_tree "$copies/new" || sync
mv "$copies/new" "$folder"
