# Stores the record of this run, and the inventory that it applies. At every moment, each file has its old or its new content.
folder=$STATE/history
[ -d "$folder" ] || mkdir -p "$folder"
trap 'rm -f "$folder/new.record" "$folder/new.inventory"' EXIT
# cat reports a full disk, but the printf of some shells does not.
printf '%s' "$record" | cat >"$folder/new.record"
printf '%s' "$inventory" | cat >"$folder/new.inventory"
sync "$folder/new.record" "$folder/new.inventory" 2>/dev/null || sync
# The name of the record says that this is the inventory. A run that applies none may not know the last one.
[ -z "$inventory" ] || mv -f "$folder/new.inventory" "$STATE/inventory.yaml"
mv -f "$folder/new.record" "$folder/$name"
# A run that began with a repair has a record with the name of the earlier inventory.
for old in "$folder/${name%-*}"-*.json; do [ "$old" = "$folder/$name" ] || rm -f "$old"; done
[ -z "$inventory" ] || trap - EXIT
set -- "$folder"/*.json
[ "$#" -gt 100 ] || exit 0
entries own history "$folder" | grep 'json$' | sort -r | tail -n +101 | while IFS= read -r old; do rm -f "$old"; done
