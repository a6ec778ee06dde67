# shellcheck shell=sh
# Gives Debian 13 the sudo of Ubuntu 26.04. The user pw needs a password for it.
add sudo-rs
ln -s "$(command -v sudo-rs)" /usr/local/bin/sudo
echo 'pw ALL=(ALL) ALL' >/etc/sudoers.d/lab
