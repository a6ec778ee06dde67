# shellcheck shell=sh
# package NAME VERSION PROGRAM [HEADER] : adds a package with one program to the repository.
package() {
	cat >/root/package.spec <<-SPEC
		Name: $1
		Version: $2
		Release: 1.el8
		Summary: imitation
		License: none
		AutoReqProv: no
		${4:-}
		%description
		%install
		mkdir -p %{buildroot}${3%/*}
		ln -s /srv/programs/${3##*/} %{buildroot}$3
		%files
		$3
	SPEC
	rpmbuild -bb --quiet --define '_rpmdir /srv/repository' --define '__os_install_post %nil' /root/package.spec 2>/dev/null
	createrepo_c -q /srv/repository
}
