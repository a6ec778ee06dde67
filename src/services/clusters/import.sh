# Gives the objects in $WORK/import to the replica on this host. It imports them when it starts. Arguments: container,
# file (the path in the container), clusters (names).
for name in $clusters; do record "imported $name" pending; done
cat "$WORK"/import/* >"$WORK/${file##*/}"
rm -rf "$WORK/import"
tar -c -f - -C "$WORK" "${file##*/}" | docker cp - "$container:${file%/*}/"
rm -f "$WORK/${file##*/}"
