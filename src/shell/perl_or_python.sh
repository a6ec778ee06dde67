# perl_or_python SECONDS PERL PYTHON ARGUMENT... : runs one of two equal programs. Hosts have perl or python3, because apt and dnf need one.
perl_or_python() (
	limit=$1 perl=$2 python=$3
	shift 3
	! command -v perl >/dev/null 2>&1 || { timeout "$limit" perl -e "$perl" "$@"; exit; }
	timeout "$limit" "$(command -v python3 || echo /usr/libexec/platform-python)" -c "$python" "$@"
)
