//! Secrets in transit to agents. They travel separately from assignments, which agents store on disk.

use super::Assignment;
use crate::{InstanceId, Plaintext};
use std::collections::BTreeMap;

/// An instance's secrets, keyed by the names in its app definition.
pub type Secrets = BTreeMap<String, Plaintext>;

/// Attaches secrets to the assignments that they arrived with.
pub fn attach_secrets(assignments: &mut [Assignment], secrets: Vec<(InstanceId, Secrets)>) {
    let mut secrets: BTreeMap<InstanceId, Secrets> = secrets.into_iter().collect();
    for assignment in assignments {
        assignment.secrets = secrets.remove(&assignment.instance).unwrap_or_default();
    }
}

/// The only serialization of plaintext secrets. Used between servers and agents, over TLS.
pub(crate) mod plaintext {
    use super::{BTreeMap, InstanceId, Plaintext, Secrets};
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_bytes::ByteBuf;

    pub(in crate::protocol) fn serialize<S: Serializer>(
        all: &[(InstanceId, Secrets)],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let exposed = |it: &'_ Secrets| -> BTreeMap<String, ByteBuf> {
            it.iter().map(|(name, it)| (name.clone(), ByteBuf::from(it.expose()))).collect()
        };
        serializer.collect_seq(all.iter().map(|(instance, it)| (instance, exposed(it))))
    }

    pub(in crate::protocol) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<(InstanceId, Secrets)>, D::Error> {
        let all = Vec::<(InstanceId, BTreeMap<String, ByteBuf>)>::deserialize(deserializer)?;
        let clear = |(name, it): (String, ByteBuf)| (name, Plaintext::new(it.into_vec()));
        Ok(all.into_iter().map(|(instance, it)| (instance, it.into_iter().map(clear).collect())).collect())
    }

    /// Serializes one optional value.
    pub(in super::super) mod one {
        use super::{ByteBuf, Deserialize, Deserializer, Plaintext, Serializer};
        use serde::Serialize;

        #[expect(clippy::ref_option, reason = "serde requires this signature")]
        pub(in crate::protocol) fn serialize<S: Serializer>(
            value: &Option<Plaintext>,
            serializer: S,
        ) -> Result<S::Ok, S::Error> {
            value.as_ref().map(|it| ByteBuf::from(it.expose())).serialize(serializer)
        }

        pub(in crate::protocol) fn deserialize<'de, D: Deserializer<'de>>(
            deserializer: D,
        ) -> Result<Option<Plaintext>, D::Error> {
            Ok(Option::<ByteBuf>::deserialize(deserializer)?.map(|it| Plaintext::new(it.into_vec())))
        }
    }
}
