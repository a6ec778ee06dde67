# Deletes an unpacked archive. Argument: directory.
case $directory in
*/../* | */..) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
/opt/kuboard-ha/?*/?*) rm -rf --one-file-system "$directory" "$directory".new "$directory".replaced-* ;;
*) fail "the manifest lists $directory, which is outside /opt/kuboard-ha" ;;
esac
forget "install $directory"
