# Bash code: `logs_in` returns 0 if users can log in at $address:$http_port, 1 if not, 2 if unknown. Kuboard's login server (dex)
# writes to etcd every 15 s, and this page shows the last result, so the request is cheap. Images without this page answer something
# else: neither the expected text nor 5xx.
# shellcheck disable=SC2016,SC2034  # the inner bash expands its own variables
logs_in='
	logs_in() {
		ask "$address" "$http_port" /sso/healthz
		case ${answer#* } in 200*"Health check passed"*) return 0 ;; 5[0-9][0-9]*) return 1 ;; *) return 2 ;; esac
	}
'
# The start of a login, which Kuboard stores in etcd.
login_path='/sso/auth?access_type=offline&client_id=kuboard-sso&redirect_uri=%2Fcallback&response_type=code&scope=openid+profile+email+groups&state=%2F'
[ "$login" != default ] || login_path="$login_path&connector_id=default"
