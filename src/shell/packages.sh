# Package sources in a temporary folder. apt and dnf get them as $apt_options and $rpm_options, so no setting or list of the host changes.

# new_package_folder : creates $package_folder. Its path has no spaces.
new_package_folder() { package_folder=$(mktemp -d /var/tmp/kuboard-ha.XXXXXX); }

# use_own_lists [SETTING...] : makes apt keep its lists and its cache in $package_folder. The hooks of an update would change the host.
use_own_lists() {
	mkdir -p "$package_folder/lists/partial" "$package_folder/cache/archives/partial"
	printf '%s\n' "Dir::State::Lists \"$package_folder/lists\";" "Dir::Cache \"$package_folder/cache\";" \
		"Dir::Cache::Archives \"$package_folder/cache/archives\";" 'Dir::Cache::pkgcache "pkgcache.bin";' \
		'Dir::Cache::srcpkgcache "srcpkgcache.bin";' 'Dir::Log::Planner "";' 'APT::Sandbox::User "root";' 'Acquire::Languages "none";' \
		'#clear APT::Update::Pre-Invoke;' '#clear APT::Update::Post-Invoke;' '#clear APT::Update::Post-Invoke-Success;' \
		"$@" >"$package_folder/apt.conf"
	apt_options="-c $package_folder/apt.conf"
}

# use_parcel : splits its input (artifact/parcel.rs) into files in $package_folder, and makes them the only package source.
use_parcel() {
	mkdir -p "$package_folder/files/repodata" "$package_folder/sources"
	while read -r parcel_size parcel_name; do
		case $parcel_name in *.deb | *.rpm | Packages) ;; *) parcel_name=repodata/$parcel_name ;; esac
		dd bs=1M count="$parcel_size" iflag=count_bytes,fullblock status=none of="$package_folder/files/$parcel_name" || return
	done

	if command -v apt-get >/dev/null 2>&1; then
		echo "deb [trusted=yes] file:$package_folder/files ./" >"$package_folder/sources/bundle.list"
		use_own_lists 'Dir::Etc::SourceList "/dev/null";' "Dir::Etc::SourceParts \"$package_folder/sources\";" 'APT::Default-Release "";'
		# shellcheck disable=SC2086  # words
		parcel_said=$(apt-get $apt_options -q update 2>&1) || fail "$parcel_said"
		return 0
	fi

	# A new host has imported no key yet. dnf imports those that its own sources name when it needs them.
	parcel_keys=$(sed -n '/^gpgkey/,/^[^[:space:]]/p' /etc/yum.repos.d/*.repo 2>/dev/null | grep -v ^baseurl | grep -o 'file://[^[:space:],]*' | sort -u | tr '\n' ' ')
	# Without module_hotfixes, RHEL 8 refuses the packages of a module.
	printf '%s\n' '[kuboard-ha-bundle]' name=bundle "baseurl=file://$package_folder/files" gpgcheck=1 repo_gpgcheck=0 module_hotfixes=1 \
		"gpgkey=$parcel_keys" >"$package_folder/sources/bundle.repo"
	rpm_options="--setopt=reposdir=$package_folder/sources --setopt=cachedir=$package_folder/cache --repo=kuboard-ha-bundle"
	rpm_options="$rpm_options --disableplugin=subscription-manager"
}

# add_bundled_packages SHA256 NAME... : add_packages with a staged parcel as the only source.
add_bundled_packages() {
	is_unchanged "$1"
	# With a fixed name, the next run deletes what a power cut has left.
	package_folder=$STATE/packages
	rm -rf "$package_folder"
	trap 'rm -rf "$package_folder"' EXIT
	trap 'exit 1' TERM HUP INT
	use_parcel <"$STATE/stage/$1"
	shift
	add_packages "$@"
}

# apt_names NAME... : prints the names. Since Debian 13, docker.io only recommends the package with the docker command.
apt_names() {
	printf '%s\n' "$@"
	case " $* " in *' docker.io '*) ;; *) return 0 ;; esac
	# shellcheck disable=SC2086  # words
	if apt-cache ${apt_options:-} --no-all-versions show docker.io 2>/dev/null | grep -q '^Recommends:.* docker-cli'; then echo docker-cli; fi
}

# rpm_name NAME : prints the first of its names that the package manager can install. If it can install none of several, this prints the
# first, and fails.
rpm_name() {
	# shellcheck disable=SC2046  # words
	set -- $(package_names "$1")
	for rpm_candidate; do
		[ $# = 1 ] || case $(rpm_simulate "$rpm_candidate") in *'Transaction Summary'* | *'already installed'* | *'going to be installed'*) ;; *) continue ;; esac
		printf '%s\n' "$rpm_candidate"
		return 0
	done
	printf '%s\n' "$1"
	return 1
}

# package_failure OUTPUT : ends the step. The last line is its reason, so that line names the package and the cause.
package_failure() {
	package_cause=$(printf '%s\n' "$1" | awk '
		/^dpkg: error processing / { getline cause; print $0 cause; exit }
		/do not have any GPG public keys/ { print "this host has no key for the signatures of these packages. Import it with: rpm --import KEY_FILE"; exit }
		/ : (Pre)?Depends: |^E: (Failed to fetch|Unable to locate|Package )|^No match for argument|nothing provides|is not signed|^Public key for/ { print; exit }')
	fail "$1${package_cause:+$newline$package_cause}"
}
