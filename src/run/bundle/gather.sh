# Runs one $part of `bundle --packages-from` for the Debian names in $packages. The package manager sees a system without any package, so
# it chooses all dependencies. It writes only to $package_folder.
set +e
exec 2>&1
umask 022

begin() {
	if command -v apt-get >/dev/null 2>&1; then set -- apt-cache tar; else set -- dnf createrepo_c tar; fi
	for tool; do command -v "$tool" >/dev/null 2>&1 || echo "lacks $tool"; done
	# shellcheck disable=SC1091  # the host's file
	(. /etc/os-release && printf 'os %s\nversion %s\n' "${ID:-}" "${VERSION_ID:-}")
	printf 'machine %s\ntool %s\n' "$(uname -m)" "$1"

	new_package_folder || exit
	# The folder must also go if kuboard-ha is killed, which ends the resident shell.
	(
		trap '' HUP INT
		while [ -d "$package_folder" ] && kill -0 "$RESIDENT"; do sleep 1; done
		rm -rf "$package_folder"
	) </dev/null >/dev/null 2>&1 &
	echo "folder $package_folder"
}

use_empty_system() {
	if command -v apt-get >/dev/null 2>&1; then
		[ -e "$package_folder/status" ] || : >"$package_folder/status"
		use_own_lists "Dir::State::status \"$package_folder/status\";" "Dir::State::extended_states \"$package_folder/marks\";" \
			'Debug::NoLocking "true";' 'APT::Install-Recommends "false";' 'Acquire::Retries "3";'
	else
		rpm_options="--installroot=$package_folder/root --releasever=/ --setopt=varsdir=/etc/dnf/vars,/etc/yum/vars"
	fi
}

# Prints the answers in the form of facts/offers.sh.
# shellcheck disable=SC2086  # words
offers() {
	if command -v apt-get >/dev/null 2>&1; then
		errors=$(apt-get $apt_options -q update 2>&1 | grep -E '^(E: |Err:)')
		for package in $packages; do printf '@@ %s %s\n%s\n%s\n' "$package" "$package" "$(apt-get $apt_options -qq -s install "$package" 2>&1)" "$errors"; done
		return 0
	fi
	for package in $packages; do
		name=$(rpm_name "$package")
		printf '@@ %s %s\n%s\n' "$package" "$name" "$(rpm_simulate "$name")"
	done
}

# With apt, it prints the descriptions of the packages. `apt-get download` also copies those of a local source.
# shellcheck disable=SC2046,SC2086  # words
download() {
	mkdir "$package_folder/files" && cd "$package_folder/files" || exit
	if command -v apt-get >/dev/null 2>&1; then
		said=$(apt-get $apt_options -qq -s install $(apt_names $packages) 2>&1) || package_failure "$said"
		versions=$(printf '%s\n' "$said" | sed -n 's/^Inst \([^ ]*\) (\([^ ]*\) .*/\1=\2/p')
		said=$(apt-get $apt_options -q download $versions 2>&1) || package_failure "$said"
		apt-cache $apt_options show $versions 2>/dev/null
		return
	fi
	names=$(for package in $packages; do rpm_name "$package"; done)
	rpm_options="$rpm_options --downloadonly --destdir=$PWD"
	said=$(rpm_install "$names" -y 2>&1) || package_failure "$said"
	createrepo_c -q --simple-md-filenames --no-database . && mv repodata/repomd.xml repodata/primary.xml* repodata/filelists.xml* . && rm -r repodata
}

case $part in
begin) begin ;;
offers) use_empty_system && offers ;;
download) use_empty_system && download ;;
end) rm -rf "$package_folder" ;;
esac
