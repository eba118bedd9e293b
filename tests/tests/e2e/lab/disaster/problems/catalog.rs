//! The faults, each with the problem that must name it. The scripts use the functions in `tests/lab/faults.sh`.

use Repair::{PrintedFix, Script};

/// `$PRIMARY` stands for the host that has PostgreSQL's primary before the fault.
pub(super) struct Fault {
    pub(super) name: &'static str,
    pub(super) inject: &'static str,
    /// The key of the cause, and a part of its message.
    pub(super) cause: (&'static str, &'static str),
    /// The client must notice it. It may notice the others.
    pub(super) fails_client: bool,
    pub(super) repair: Repair,
}

pub(super) enum Repair {
    /// The work on a host or the network that the problem asks for. Allowed only if it prints no command that repairs.
    Script(&'static str),
    /// The command of the problem's fix with this action.
    PrintedFix(&'static str),
}

pub(super) const FAULTS: [Fault; 32] = [
    Fault {
        name: "peer-port-blocked",
        inject: "block 4801",
        cause: ("gateways-unreachable:/", "TCP port 4801"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "disk-full",
        inject: "fill 3",
        cause: ("volume-disk-unwritable:machine-3", "is full"),
        fails_client: true,
        repair: Script("empty 3"),
    },
    Fault {
        name: "one-instance-errors",
        inject: "misbehave site errors 2",
        cause: ("requests-failing:/shop/site", "on machine-2 get a 5xx"),
        fails_client: true,
        repair: PrintedFix("replace-instance"),
    },
    Fault {
        name: "gateway-killed",
        inject: "stop 3 gateway",
        cause: ("gateway-down:machine-3", "machine-3"),
        fails_client: true,
        repair: Script("start 3 gateway"),
    },
    Fault {
        name: "postgres-connections-exhausted",
        inject: "leak_connections",
        cause: ("database-refusing:/shop/db", "too many clients"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "host-off",
        inject: "machines off 3",
        cause: ("node-lost:machine-3", "is lost"),
        fails_client: true,
        repair: Script("machines on 3"),
    },
    Fault {
        name: "all-instances-hang",
        inject: "misbehave site hang 1 2 3",
        cause: ("requests-failing:/shop/site", "no response"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "http-port-blocked",
        inject: "block 80 -d 10.77.0.12",
        cause: ("edge-port-closed:machine-2", "port 80"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "app-unhealthy",
        inject: "misbehave notes unhealthy 3",
        cause: ("app-down:/shop/notes", "/shop/notes"),
        fails_client: true,
        repair: Script("misbehave notes none 3"),
    },
    Fault {
        name: "disk-hung",
        inject: r#"machines hang 3 "$(volumes 3)""#,
        cause: ("volume-disk-unwritable:machine-3", "does not complete writes"),
        fails_client: true,
        repair: Script("machines resume 3"),
    },
    Fault {
        name: "redis-frozen",
        inject: "pause 2 cache",
        cause: ("database-refusing:/shop/cache", "no response"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "gateway-frozen",
        inject: "signal 1 gateway STOP",
        cause: ("gateway-down:machine-1", "machine-1"),
        fails_client: true,
        repair: Script("signal 1 gateway CONT"),
    },
    Fault {
        name: "app-crashes",
        inject: "in_volumes 3 'for file in */*/rows.db; do echo crash >${file%/*}/fault; done'",
        cause: ("app-crash-looping:/shop/notes", "/shop/notes"),
        fails_client: true,
        repair: Script("in_volumes 3 'rm */*/fault'"),
    },
    Fault {
        name: "store-stalls",
        inject: "block 9000",
        cause: ("store-unreadable:/", "s3://backups"),
        fails_client: false,
        repair: Script("machines pass"),
    },
    Fault {
        name: "primary-host-off",
        inject: "machines off $PRIMARY",
        cause: ("node-lost:machine-$PRIMARY", "is lost"),
        fails_client: true,
        repair: Script("machines on $PRIMARY"),
    },
    Fault {
        name: "peer-port-blocked-one-way",
        inject: "block 4801 -s 10.77.0.11 -d 10.77.0.13",
        cause: ("gateways-unreachable:/", "machine-1 cannot reach the gateway on machine-3"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "standby-frozen",
        inject: "pause $((3 - PRIMARY)) db",
        cause: ("no-synchronous-standby:/shop/db", "/shop/db"),
        fails_client: false,
        repair: Script("unpause $((3 - PRIMARY)) db"),
    },
    Fault {
        name: "docker-frozen",
        inject: "machines engine 3 STOP",
        cause: ("docker-unavailable:machine-3", "Docker"),
        fails_client: false,
        repair: Script("machines engine 3 CONT"),
    },
    Fault {
        name: "server-killed",
        inject: "stop 3 server",
        cause: ("server-unreachable:10.77.0.13:8080", "10.77.0.13"),
        fails_client: false,
        repair: Script("start 3 server"),
    },
    Fault {
        name: "one-instance-hangs",
        inject: "misbehave site hang 1",
        cause: ("requests-failing:/shop/site", "on machine-1 get no response"),
        fails_client: true,
        repair: PrintedFix("replace-instance"),
    },
    Fault {
        name: "host-partitioned",
        inject: "for other in 1 2; do machines drop 3 $other; machines drop $other 3; done",
        cause: ("node-lost:machine-3", "is lost"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "primary-disk-full",
        inject: "fill $PRIMARY",
        cause: ("volume-disk-unwritable:machine-$PRIMARY", "is full"),
        fails_client: false,
        repair: Script("empty $PRIMARY"),
    },
    Fault {
        name: "redis-connections-exhausted",
        inject: "limit_redis",
        cause: ("database-refusing:/shop/cache", "max number of clients"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "half-of-requests-fail",
        inject: "misbehave site some-errors 1 2 3",
        cause: ("requests-failing:/shop/site", "5xx"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "disk-out-of-inodes",
        inject: "use_inodes 3",
        cause: ("volume-disk-unwritable:machine-3", "no free inodes"),
        fails_client: true,
        repair: Script("empty 3"),
    },
    Fault {
        name: "large-packets-lost",
        inject: "block 4801 -d 10.77.0.12 -m length --length 400:",
        cause: ("gateways-unreachable:/", "the gateway on machine-2"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "agent-killed",
        inject: "stop 3 agent",
        cause: ("node-lost:machine-3", "is lost"),
        fails_client: false,
        repair: Script("start 3 agent"),
    },
    Fault {
        name: "app-drops-connections",
        inject: "misbehave notes disconnect 3",
        cause: ("requests-failing:/shop/notes", "without a valid response"),
        fails_client: true,
        repair: PrintedFix("restart-app"),
    },
    Fault {
        name: "disk-read-only",
        inject: "remount 3 ro",
        cause: ("volume-disk-unwritable:machine-3", "is read-only"),
        fails_client: true,
        repair: Script("remount 3 rw"),
    },
    Fault {
        name: "tcp-port-blocked",
        inject: "block 5001 -d 10.77.0.12",
        cause: ("edge-port-closed:machine-2", "port 5001"),
        fails_client: true,
        repair: Script("machines pass"),
    },
    Fault {
        name: "postgres-read-only",
        inject: "read_only on",
        cause: ("database-read-only:/shop/db", "default_transaction_read_only"),
        fails_client: true,
        repair: Script("read_only off"),
    },
    Fault {
        name: "bad-deploy",
        inject: "ekiden app update /shop/site env.FAULT=errors",
        cause: ("requests-failing:/shop/site", "5xx"),
        fails_client: true,
        repair: PrintedFix("roll-back-app"),
    },
];
