# Deletes an unpacked archive. Argument: directory.
case $directory in
*/../* | */..) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
/opt/kuboard-ha/?*/?*) ;;
*) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
esac
paths=$(unpacked "$directory" | sort -ru)
# An interrupted deletion changes the directory.
printf '%s\n' "$paths" | sed 's/^/unpacked /' >>"$STATE/created" || true
printf '%s\n' "$paths" | xargs -d '\n' rm -df 2>/dev/null || true
# An interrupted repair of format 3 leaves these.
for path in "$directory".replaced-????????; do delete_tree "$path"; done
forget "install $directory"
