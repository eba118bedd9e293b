# shellcheck shell=bash
# Functions for the scripts that install Debian into a directory and boot it with systemd-nspawn.

# Prints the URL of this machine's Debian mirror.
debian_mirror() {
    local suite
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # shellcheck disable=SC2016 # apt-get expands these.
    apt-get indextargets --format '$(CODENAME) $(REPO_URI)' 'Created-By: Packages' 'Component: main' |
        sed -n "s/^$suite //p" | head -n 1
}

# create_cgroups NAME: creates a child of this process's cgroup in each hierarchy, and prints their paths.
# A system that is booted in them cannot touch this machine's other cgroups.
create_cgroups() {
    local controllers path hierarchy cgroup file
    while IFS=: read -r _ controllers path; do
        hierarchy=/sys/fs/cgroup/${controllers#name=}
        [ -n "$controllers" ] || [ -e "$hierarchy/cgroup.procs" ] || hierarchy=/sys/fs/cgroup/unified
        [ -d "$hierarchy$path" ] || continue
        cgroup=$hierarchy$path/$1
        mkdir -p "$cgroup"
        echo "$cgroup"
        if [ "$controllers" = cpuset ]; then
            for file in cpuset.cpus cpuset.mems; do cat "$hierarchy$path/$file" >"$cgroup/$file"; done
        fi
    done </proc/self/cgroup
}

# remove_cgroups LIST: removes the cgroups that the file lists, with their children.
remove_cgroups() {
    local cgroup
    [ -e "$1" ] || return 0
    while read -r cgroup; do
        [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -delete || true
    done <"$1"
}

# allow_docker_cgroups ROOT: with cgroup v1, systemd-nspawn mounts the controllers read-only, but Docker writes to them.
allow_docker_cgroups() {
    mkdir -p "$1/etc/systemd/system/docker.service.d"
    cat >"$1/etc/systemd/system/docker.service.d/cgroups.conf" <<'END'
[Service]
ExecStartPre=-/bin/sh -c 'findmnt -rn -t cgroup -o TARGET | xargs -r -n 1 mount -o remount,bind,rw'
# /proc/sys is read-only too, where Docker 26 disables IPv6 for each container.
Environment=DOCKER_ALLOW_IPV6_ON_IPV4_INTERFACE=1
END
}

# exec_system LIST COMMAND...: replaces this shell with a systemd-nspawn command that boots a system in the listed
# cgroups, with the privileges that Docker needs.
exec_system() {
    local cgroup
    while read -r cgroup; do echo "$BASHPID" >"$cgroup/cgroup.procs"; done <"$1"
    exec "${@:2}" --quiet --register=no --keep-unit --boot --capability=CAP_NET_ADMIN --system-call-filter='add_key keyctl bpf'
}
