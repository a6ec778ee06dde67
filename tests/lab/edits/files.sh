#!/bin/sh
# Writes the files that edits name into the current folder, and prints the digest of the next image.
#   files.sh NETWORK      the first three octets of the lab's addresses
set -eu
network=$1
umask 077

for name in questdb admin ldap registry; do printf %s "the-users-$name-password" >"$name-password"; done
printf %s lab-ssh-pass >ssh-password
printf %s lab-sudo-pass >sudo-password
printf '[disk]\ntype = local\n' >rclone.conf
cp ssh_config other_ssh_config
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj /CN=kuboard \
	-addext "subjectAltName=IP:$network.20,IP:$network.30,IP:$network.40" -keyout site.key -out site.pem

# The stand-in with another tag and another id.
rm -rf image && mkdir image && cd image
curl -fsS --noproxy '*' "http://$network.2/kuboard-standin-v3.5.2.9.tar.gz" | tar -xz
rm manifest.json
sed 's/v3\.5\.2\.9/v3.5.2.10/' ./*.json >config
id=$(sha256sum <config | cut -d ' ' -f 1)
mv config "$id.json"
printf '[{"Config":"%s.json","RepoTags":["eipwork/kuboard:v3.5.2.10"],"Layers":["layer.tar"]}]\n' "$id" >manifest.json
tar -c "$id.json" layer.tar manifest.json | gzip -1 >../next-image.tar.gz
sha256sum <../next-image.tar.gz | cut -d ' ' -f 1
