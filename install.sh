#!/bin/sh
# Downloads the ekiden binary for this machine, verifies its checksum and installs it. Never runs sudo.
set -eu

# A release's copy of this script has these values.
url=''
version=''

usage='usage: install.sh [--download-url URL] [--version VERSION] [--dir DIRECTORY]'

fail() { printf 'install.sh: %s\n' "$*" >&2 && exit 1; }
has() { command -v "$1" >/dev/null; }
sha256() { if has sha256sum; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1; }

# Downloads a file of the release into $work.
fetch() {
    if has curl; then
        curl -fsSL --proto-redir "=https,${url%%:*}" --connect-timeout 30 --speed-time 30 -o "$work/$1" "$url/$1"
    else
        wget -q -T 30 -t 1 -O "$work/$1" "$url/$1"
    fi || fail "cannot download $url/$1"
}

main() {
    url=${EKIDEN_DOWNLOAD_URL:-$url} dir=''
    while [ $# -gt 0 ]; do
        case $1:${2:+value} in
            --download-url:value) url=$2 ;;
            --version:value) version=${2#v} ;;
            --dir:value) dir=$2 ;;
            -h:* | --help:*) echo "$usage" && exit ;;
            *) fail "$usage" ;;
        esac
        shift 2
    done
    case $url in
        https://*) ;;
        http://*) echo 'warning: without HTTPS, anyone on the network can replace the download' >&2 ;;
        *) fail 'pass the https:// or http:// address of the releases with --download-url' ;;
    esac
    [ -n "$version" ] || fail 'pass the version to install with --version'
    url=${url%/}/v$version

    case $(uname -sm) in
        'Linux x86_64') file=ekiden-linux-amd64 ;;
        'Linux aarch64') file=ekiden-linux-arm64 ;;
        'Darwin x86_64') file=ekiden-darwin-amd64 ;;
        'Darwin arm64') file=ekiden-darwin-arm64 ;;
        MINGW* | MSYS* | CYGWIN*) fail "on Windows, download $url/ekiden-windows-amd64.exe" ;;
        *) fail "there is no binary for $(uname -sm); build one with cargo install" ;;
    esac
    has curl || has wget || fail 'install curl or wget first'
    has sha256sum || has shasum || fail 'install sha256sum or shasum first'

    # On a host of a cluster, only an upgrade may replace or hide the binary that the services run.
    if [ "$(id -u)" = 0 ] && [ ! -e /etc/ekiden ]; then : "${dir:=/usr/local/bin}"; else : "${dir:=$HOME/.local/bin}"; fi
    [ ! -d "$dir/ekiden" ] || fail "$dir/ekiden is a directory; choose another place with --dir"
    # Working in the destination makes the last step atomic, and /tmp may forbid running programs.
    work=$(mkdir -p "$dir" && mktemp -d "$dir/.ekiden.XXXXXX") || fail "cannot write to $dir; choose another place with --dir"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM

    fetch SHA256SUMS
    expected=$(sed -n "s/ [ *]$file\$//p" "$work/SHA256SUMS")
    [ -n "$expected" ] || fail "$url/SHA256SUMS does not list $file"
    fetch "$file"
    [ "$(sha256 <"$work/$file")" = "$expected" ] || fail "$url/$file has the wrong checksum; nothing was installed"
    chmod 755 "$work/$file"
    installed=$("$work/$file" --version) || fail "$file does not run here; on Linux, it needs glibc 2.28 or later"
    mv -f "$work/$file" "$dir/ekiden"
    echo "installed $installed as $dir/ekiden"
    [ "$(command -v ekiden)" = "$dir/ekiden" ] || echo "to use it, run: export PATH=\"$dir:\$PATH\""
}

# The braces keep a script that was cut short from running anything.
{ main "$@"; }
