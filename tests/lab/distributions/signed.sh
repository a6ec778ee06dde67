# shellcheck shell=sh
# Completes the repository of rhel.sh, and signs its packages with a key that the host has not imported. It follows package.sh.
set -eu
package curl 7.61.1 /usr/lib/curl-imitation
package gzip 1.9 /usr/lib/gzip-imitation

gpg -q --batch --passphrase '' --quick-generate-key lab rsa2048 sign
gpg --armor --export lab >/srv/lab.key
rpmsign --define '_gpg_name lab' --define '__gpg /usr/bin/gpg' --addsign /srv/repository/*/*.rpm >/dev/null
createrepo_c -q /srv/repository
sed -i 's|^gpgcheck=0|gpgcheck=1\ngpgkey=file:///srv/lab.key|' /etc/yum.repos.d/lab.repo
