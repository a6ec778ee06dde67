#!/bin/bash
# Uses the Kubernetes of this host once, and prints what fails. Arguments: this host's address, and that of a web server outside.
get() { curl -sfk -m 20 --noproxy '*' -o /dev/null "$2" || echo "$1"; }
from_pod() { nsenter -n -t "${pods[0]}" curl -sf -m 20 --noproxy '*' -o /dev/null "$2" || echo "$1"; }

mapfile -t pods < <(pgrep -P "$(pgrep -d , containerd-shim)" -f 'busybox httpd')
[ "${#pods[@]}" -ge 2 ] || { echo pods; exit; }
other=$(nsenter -n -t "${pods[1]}" hostname -I | cut -d ' ' -f 1)
get API "https://$1:6443/readyz"
get NodePort "http://$1:30080/hostname"
from_pod 'pod to pod' "http://$other:8080/hostname"
from_pod 'pod to Service' "http://$1:30080/hostname"
from_pod 'pod to outside' "http://$2/SHA256SUMS"
