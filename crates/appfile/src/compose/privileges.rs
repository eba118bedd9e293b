//! Converts the keys that change a container's isolation: capabilities, devices and namespaces.

use super::forms::{items, texts};
use super::service::AppBuilder;
use crate::{Field, Node};
use std::collections::BTreeSet;

/// The capabilities that Ekiden gives every container: Docker's defaults, apart from `NET_RAW`.
const DEFAULT_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

impl AppBuilder<'_> {
    /// Reports what a key asks for beyond a container's default rights.
    pub(super) fn privilege(&mut self, key: &Field) {
        match key.name.as_str() {
            "privileged" => self.block(
                key,
                "it gives full control of the node; if an operator allows `privileged`, set `container: { docker: { \
                 privileged: true } }`",
            ),
            "cap_add" => {
                let mut added = capabilities(&key.node);
                added.retain(|it| !DEFAULT_CAPABILITIES.contains(&it.as_str()));
                // Programs use it to tune their scheduling, and carry on without it.
                if added.remove("SYS_NICE") {
                    self.log.differs(key.at, "`SYS_NICE` is not added, so the program cannot raise its priority");
                }
                self.needs_grant(key, "cap-add", added.first());
            }
            "devices" => {
                let device = |it: &Node| it.get("source").unwrap_or(it).as_written().map(str::to_owned);
                self.needs_grant(key, "device", items(&key.node).iter().find_map(device).as_ref());
            }
            "security_opt" => {
                let mut options = texts(&key.node);
                options.retain(|it| !it.starts_with("no-new-privileges") || it.ends_with("false"));
                if options.iter().any(|it| it.starts_with("label")) {
                    self.log.differs(key.at, "SELinux labels are not set");
                }
                self.needs_grant(key, "security-opt", options.iter().find(|it| !it.starts_with("label")));
            }
            _ => match key.node.as_written().unwrap_or_default() {
                "" | "private" | "shareable" | "none" => {}
                "host" if key.name == "pid" => self.needs_grant(key, "pid", Some(&"host".to_owned())),
                _ => self.block(
                    key,
                    "each container has its own namespace; run programs that must see each other in one pod",
                ),
            },
        }
    }

    /// Converts `cap_drop`. Adding a capability needs a grant, so the ones that `cap_add` restores are not dropped.
    pub(super) fn dropped_capabilities(&mut self, node: &Node, service: &Node) {
        let kept = service.get("cap_add").map(capabilities).unwrap_or_default();
        let mut dropped = capabilities(node);
        if !kept.is_empty() && dropped.remove("ALL") {
            dropped.extend(DEFAULT_CAPABILITIES.map(str::to_owned));
        }
        self.parameters.extend(dropped.difference(&kept).map(|it| ("cap-drop", it.clone())));
    }

    fn needs_grant(&mut self, key: &Field, option: &str, value: Option<&String>) {
        if let Some(value) = value {
            let message = format!(
                "it weakens container isolation; if an operator allows `{option}`, set it as a Docker parameter: \
                 `container: {{ docker: {{ parameters: [{{ key: {option}, value: \"{value}\" }}] }} }}`"
            );
            self.block(key, message);
        }
    }
}

/// Reads a list of capabilities in any spelling that Docker accepts.
fn capabilities(node: &Node) -> BTreeSet<String> {
    texts(node).iter().map(|it| it.to_ascii_uppercase().trim_start_matches("CAP_").to_owned()).collect()
}
