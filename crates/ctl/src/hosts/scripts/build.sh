# shellcheck shell=sh
# Describes the build that a server runs, so that new hosts can get the same one. Needs packages.sh.

# Prints `FORMAT VERSION [COMMIT]`, and then the checksums of the Debian package, if it was kept, and of the binary.
describe_build() {
    # An unfinished upgrade may have replaced the installed file.
    binary=/proc/$(systemctl show --property MainPID --value ekiden-server)/exe
    [ -e "$binary" ] || binary=$(command -v ekiden) || fail "Ekiden is not installed"
    build=$(identify "$binary")
    echo "$build $("$binary" --version | sed -n 's/.*commit \([0-9a-fA-F]*\).*/\1/p')"
    kept=/var/cache/ekiden/installed.deb
    if [ -e $kept ] && grep -qsx "$(checksum $kept) $(checksum "$binary")" /var/cache/ekiden/installed; then
        sha256sum $kept
    fi
    sha256sum "$binary"
}

# export_package FILE
export_package() { base64 -w 0 "$1"; }
