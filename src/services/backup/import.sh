# Puts an uploaded backup beside those of this host, with copies of its secrets. Only those in `taken` replace copies that the host has.
# Arguments: sha256, name, taken.
is_unchanged "$sha256"
folder=$STATE/backups
new=$(work_directory "$folder")/imported
rm -rf "$new"
mkdir -p "$new" "$STATE/secrets"
tar -x -f "$STATE/stage/$sha256" -C "$new" --no-same-owner
chmod -R go= "$new"
sync_tree "$new" || sync

content() (cd "$1" && find . -type f -exec sha256sum {} + | sort)
if is_own_backup "$folder/$name"; then delete_backup "$folder/$name"; fi
if [ -e "$folder/$name" ]; then
	# The installation that took it may share this disk.
	[ "$(content "$new/$name")" = "$(content "$folder/$name")" ] || fail "$folder/$name is in the way, and is no backup of this installation"
else
	note_created backup "$name"
	mv "$new/$name" "$folder/$name"
fi
rm -r "$new"

for secret in "$folder/$name"/secrets/*; do
	id=copy.${secret##*/}
	if [ ! -f "$secret" ] || [ "$id" = copy.etcd-token ] || [ "$id" = copy.etcd-certificate ]; then continue; fi
	case " $taken " in *" ${secret##*/} "*) ;; *) [ ! -f "$STATE/secrets/$id" ] || continue ;; esac
	cat "$secret" >"$STATE/secrets/.$id.new"
	secret_store "$id"
done
rm -f "$STATE/stage/$sha256"
