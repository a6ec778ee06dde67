# Records which data etcd has now. Arguments: script, entry, generation, prefix.
found=$("$script" lineage 2>&1) || fail "$found"
record "$entry" "$generation $prefix $found"
