# shellcheck shell=sh
# Fails if an image with other user IDs has written the directory. As root, the entrypoint corrects the owner.
check_owner() {
    [ -e "$1" ] && [ ! -w "$1" ] || return 0
    echo "$1 belongs to another user; deploy the service once with 'user: root' to change its owner" >&2
    exit 1
}
