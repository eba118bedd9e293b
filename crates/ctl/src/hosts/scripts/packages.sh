# shellcheck shell=sh
# Installs Docker and Ekiden. A package is a Debian package or the binary itself.

upload=/var/cache/ekiden/package

apt_get() {
    quietly env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get --yes \
        -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

# A new cloud host often runs apt itself, and the lock on the package lists cannot be waited for.
update_apt() {
    for _ in 1 2 3 4 5; do
        apt_get update 2>/dev/null && return
        sleep 5
    done
    apt_get update
}

is_deb() { [ "$(head -c 7 "$1")" = '!<arch>' ]; }

# prepare_upload SHA256: prints `present` if the package has been uploaded before.
prepare_upload() {
    mkdir -p "${upload%/*}"
    [ ! -e $upload ] || [ "$(checksum $upload)" != "$1" ] || echo present
}

# download URL
download() {
    mkdir -p "${upload%/*}"
    if has curl; then
        quietly curl --fail --silent --show-error --location --retry 5 --output $upload "$1"
    else
        quietly wget --no-verbose --tries 5 --output-document $upload "$1"
    fi
}

# identify BINARY: prints its format version and its version. Releases up to 0.4.0 all report 0.1.0 and no format
# version, so each is recognized by a command that it added.
identify() {
    if [ "$("$1" --version)" != 'ekiden 0.1.0' ]; then
        "$1" --version | sed -n 's/^ekiden \([^ ]*\) .*format version \([0-9]*\).*/\2 \1/p' | grep . ||
            fail "cannot tell the version of Ekiden from: $("$1" --version)"
        return
    fi
    for release in 'port-forward 12 0.4.0' 'route 11 0.3.0' 'secret 10 0.2.0' 'app 1 0.1.0'; do
        ! "$1" help "${release%% *}" >/dev/null 2>&1 || break
    done
    echo "${release#* }"
}

# check_format BINARY FORMAT: fails unless the binary can run a server in a cluster with this format version.
check_format() {
    new=$(identify "$1")
    [ "${new% *}" -ge "$2" ] ||
        fail "Ekiden ${new#* } supports format version ${new% *}, but the cluster uses $2, so its server would not start;" \
            "install a newer version, or go back by restoring a backup"
}

# check_not_older BINARY INSTALLED
check_not_older() {
    new=$(identify "$1")
    old=$(identify "$2")
    [ "$(printf '%s\n' "$old" "$new" | sort -V | tail -n 1)" = "$new" ] ||
        fail "Ekiden ${old#* } (format version ${old% *}) is installed, which is newer than ${new#* }" \
            "(format version ${new% *}); see \`ekiden cluster upgrade --allow-downgrade\`"
}

# check_package SHA256 [downgrade] [FORMAT]: fails unless the package is intact, can replace what is installed, and
# supports the format version.
check_package() {
    [ "$(checksum $upload)" = "$1" ] || fail "the package has the SHA-256 $(checksum $upload), not $1"
    binary=$upload
    if is_deb $upload; then
        has dpkg-deb || fail "this system cannot install a Debian package; pass the binary with --package"
        [ ! -e /usr/local/bin/ekiden ] || fail "Ekiden is installed as a binary; pass a binary with --package"
        binary=$upload.binary
        trap 'rm -f $upload.binary' EXIT
        dpkg-deb --fsys-tarfile $upload | tar -xO ./usr/bin/ekiden >$binary || fail "the package does not contain Ekiden"
    else
        ! is_packaged || fail "Ekiden is installed from a Debian package; pass one with --package"
    fi
    chmod 755 $binary
    version=$($binary --version 2>&1) ||
        fail "the package does not run on this system: $version; pass a release build, which needs only glibc 2.28, with --package"
    [ "${version%% *}" = ekiden ] || fail "the package does not contain Ekiden"
    [ -z "${3:-}" ] || check_format $binary "$3"
    ! has ekiden || [ -n "${2:-}" ] || check_not_older $binary ekiden
}

# install_package SHA256: installs the package that `check_package` has accepted.
install_package() {
    [ "$(checksum $upload)" = "$1" ] || fail "another command has replaced the package"
    if is_deb $upload; then
        ln -f $upload $upload.deb
        apt_get install --reinstall --allow-downgrades $upload.deb
        # New hosts get a copy of it.
        mv $upload.deb /var/cache/ekiden/installed.deb
    else
        quietly $upload node install
    fi
    hash -r
    put 644 root:root /var/cache/ekiden/installed "$1 $(checksum "$(command -v ekiden)")
"
    rm -f $upload $upload.deb
}

# configure_docker FILE: adds the settings that a new Docker needs, unless the file has them.
configure_docker() {
    # Containers then keep running while Docker is upgraded.
    add_json "$1" live-restore true
    # Docker assumes 1500, and larger packets than the network carries can stall connections.
    mtu=$(host_mtu)
    [ "${mtu:-1500}" -ge 1500 ] || add_json "$1" mtu "$mtu"
}

# add_json FILE KEY VALUE
add_json() {
    json=$(cat "$1" 2>/dev/null) || true
    case $json in
    *"\"$2\""*) return ;;
    *:*) json="{ \"$2\": $3,${json#*\{}" ;;
    *) json="{ \"$2\": $3 }" ;;
    esac
    put "$(stat -c %a "$1" 2>/dev/null || echo 644)" root:root "$1" "$json
"
}

install_dependencies() {
    packages=
    for program in iptables restic rsync; do has $program || packages="$packages $program"; done
    if ! has dockerd; then
        packages="$packages docker.io"
        configure_docker /etc/docker/daemon.json
    fi
    if has apt-get; then
        [ -z "$(dpkg --audit)" ] || quietly env DEBIAN_FRONTEND=noninteractive dpkg --force-confold --configure --pending
        # shellcheck disable=SC2086
        [ -z "$packages" ] || { update_apt && apt_get install $packages; } || fail "cannot install$packages"
    fi
    quietly systemctl enable --now docker.service
}

# Makes the package and the later calls leave the running agent alone.
keep_agent() { export EKIDEN_KEEP_AGENT=1; }

# Restarts what still runs an earlier binary. The gateway is reloaded, which fails no request.
restart_outdated() {
    for unit in ekiden-server ekiden-agent ekiden-gateway; do
        [ $unit != ekiden-agent ] || [ -z "${EKIDEN_KEEP_AGENT:-}" ] || continue
        systemctl --quiet is-enabled $unit 2>/dev/null || systemctl --quiet is-active $unit || continue
        if ! systemctl --quiet is-active $unit; then
            quietly systemctl restart $unit || true
        elif is_outdated $unit; then
            [ $unit = ekiden-gateway ] && action=reload || action=restart
            quietly systemctl "$action" $unit || true
        fi
        check_unit $unit
        if is_outdated $unit; then
            journalctl --unit $unit --lines 8 --output cat --no-pager >&2
            fail "$unit still runs the earlier version"
        fi
    done
}
