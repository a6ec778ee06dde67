# redact : copies standard input and masks the secrets of this host, values whose names match $secret_words, and long encoded values, which
# may be keys or tokens of a Kubernetes cluster.
redact() {
	hide_secrets | sed -E '
		s/(('"$secret_words"')[a-z_-]*"? *[=:] *")[^"]+/\1***/Ig
		s/(('"$secret_words"')[a-z_-]*"?[=: ]+"?)[^", }]+/\1***/Ig
		s/(authorization[^a-z]+[a-z]+ )[^ ",]+/\1***/Ig
		s/(的默认密码[^ ]* ).+/\1***/
		s#(://[^:/@ ]+:)[^@/ ]+@#\1***@#g
		s#[A-Za-z0-9+/=_.-]{200,}#***#g'
}
