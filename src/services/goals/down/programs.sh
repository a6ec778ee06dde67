# Deletes an unpacked archive. Argument: directory.
case $directory in
*/../* | */..) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
/opt/kuboard-ha/?*/?*) for path in "$directory" "$directory".replaced-????????; do delete_tree "$path"; done ;;
*) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
esac
forget "install $directory"
