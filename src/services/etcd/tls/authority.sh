# Prints the backups that contain the CA which the member trusts. The last full line of a certificate is part of its signature.
# Arguments: trusted (the CA's certificate), secret.
signature=$(tail -n 3 "$trusted" | head -n 1)
[ -z "$signature" ] || grep -lF -e "$signature" "$STATE"/backups/[0-9]*/secrets/"$secret" || true
