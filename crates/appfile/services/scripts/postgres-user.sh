# shellcheck shell=sh
# Prints the database user of a password in a replicated service. The agent derives the same name for `${secret.NAME|user}`.
user_of() { printf 'ekiden_%.6s' "$(printf %s "$1" | sha256sum)"; }
