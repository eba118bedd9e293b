# shellcheck shell=sh source-path=SCRIPTDIR
set -e
stop_signal=INT
. ./supervise.sh
. ./postgres-sort-order-setup.sh
. ./postgres-prepare.sh
supervise postgres
