# Prints each directory and link on the way to some paths, and which directories a user can enter although a mode forbids it. Arguments:
# routes (paths), doors (USER=DIRECTORY ...).
# shellcheck disable=SC2086  # lists of words
listed=$(namei -l -- $routes ${docker_root:-})
printf '%s\n' "$listed"

# The lines of namei are `f: PATH`, and then `MODE OWNER GROUP NAME` for each part.
doubtful=
set -f
# shellcheck disable=SC2086
set -- $listed
set +f
previous=
for word; do
	case $previous in
	f:) route=$word ;;
	d??[xs]??[xs]??[xt]) ;;
	d?????????)
		for door in $doors; do
			case $previous:$door in d??[xs]??????:"$word="*) ;; *"=$route") doubtful="$doubtful $door" ;; esac
		done
		;;
	esac
	previous=$word
done

# The mode does not show ACLs and groups.
for door in $doubtful; do
	near=${door#*=}
	while [ ! -d "${near:-/}" ]; do near=${near%/*}; done
	door_group=$(id -g "${door%%=*}") || continue
	if setpriv --reuid="${door%%=*}" --regid="$door_group" --init-groups test -x "${near:-/}"; then echo "enters $door"; fi
done
