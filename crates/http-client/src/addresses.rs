//! Where an IP address leads, for requests to URLs that users choose.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Cloud metadata services, which hand out credentials. See also [`METADATA_NETS`].
const METADATA: [IpAddr; 15] = [
    // AWS, Azure, Google, OpenStack, DigitalOcean, Hetzner, Oracle, IBM, Linode, Vultr and most others.
    v4(169, 254, 169, 254),
    // AWS: the credentials of ECS tasks and of EKS pods.
    v4(169, 254, 170, 2),
    v4(169, 254, 170, 23),
    // Tencent.
    v4(169, 254, 0, 23),
    // Scaleway.
    v4(169, 254, 42, 42),
    // Azure's WireServer, which has a public address.
    v4(168, 63, 129, 16),
    // Alibaba.
    v4(100, 100, 100, 200),
    // UCloud.
    v4(100, 80, 80, 80),
    // Volcengine.
    v4(100, 96, 0, 96),
    // Oracle Cloud Classic.
    v4(192, 0, 0, 192),
    // Google.
    v6([0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254]),
    // Scaleway.
    v6([0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42]),
    // Linode.
    v6([0xfd00, 0xa9fe, 0xa9fe, 0, 0, 0, 0, 1]),
    // OpenStack.
    v6([0xfe80, 0, 0, 0, 0, 0, 0xa9fe, 0xa9fe]),
    // Oracle.
    v6([0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe]),
];

/// The AWS range for instance services: metadata, pod identity, DNS and time.
const METADATA_NETS: [[u16; 2]; 1] = [[0xfd00, 0xec2]];

/// Returns whether an address belongs to a cloud metadata service.
pub fn is_metadata(address: IpAddr) -> bool {
    let is_net = |it: Ipv6Addr| METADATA_NETS.contains(&[it.segments()[0], it.segments()[1]]);
    METADATA.contains(&address) || matches!(address, IpAddr::V6(it) if is_net(it))
}

/// Returns whether an address leads to this host or a private network instead of the internet.
pub fn is_private(address: IpAddr) -> bool {
    destinations(address).any(|destination| match destination {
        // The patterns are the shared address space, the range for benchmarks, and the reserved ranges.
        IpAddr::V4(ip) => {
            ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local()
                || matches!(ip.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..] | [192, 0, 0, _] | [240..=255, ..])
        }
        // Unique local, link-local and site-local addresses.
        IpAddr::V6(ip) => ip.is_loopback() || matches!(ip.segments()[0], 0xfc00..=0xfdff | 0xfe80..=0xfeff),
    })
}

/// Returns the address and any IPv4 address embedded in it, since a packet may reach either.
pub fn destinations(address: IpAddr) -> impl Iterator<Item = IpAddr> {
    let address = address.to_canonical();
    let inner = match address {
        IpAddr::V4(_) => None,
        IpAddr::V6(it) => match it.segments() {
            [0x64, 0xff9b, .., g, h] => Some((g, h)),
            [0x2002, b, c, ..] => Some((b, c)),
            // Teredo, which inverts the client's address.
            [0x2001, 0, .., g, h] => Some((!g, !h)),
            // ISATAP and IPv4-compatible addresses.
            [.., 0 | 0x200, 0x5efe, g, h] | [0, 0, 0, 0, 0, 0, g, h] if (g, h) != (0, 1) && (g, h) != (0, 0) => {
                Some((g, h))
            }
            _ => None,
        },
    };
    let inner = inner.map(|(high, low)| IpAddr::from((u32::from(high) << 16 | u32::from(low)).to_be_bytes()));
    std::iter::once(address).chain(inner)
}

const fn v4(a: u8, b: u8, c: u8, d: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(a, b, c, d))
}

const fn v6(it: [u16; 8]) -> IpAddr {
    IpAddr::V6(Ipv6Addr::new(it[0], it[1], it[2], it[3], it[4], it[5], it[6], it[7]))
}
