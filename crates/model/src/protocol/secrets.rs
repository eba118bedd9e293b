//! Secrets on their way to the agent whose instances have them: beside the assignments, which agents keep on disk.

use super::Assignment;
use crate::{Clear, InstanceId};
use std::collections::BTreeMap;

/// An instance's secrets, by the names that its app gives them.
pub type Secrets = BTreeMap<String, Clear>;

/// Puts secrets to the assignments that they came with.
pub fn hand_over(assignments: &mut [Assignment], secrets: Vec<(InstanceId, Secrets)>) {
    let mut secrets: BTreeMap<InstanceId, Secrets> = secrets.into_iter().collect();
    for assignment in assignments {
        assignment.secrets = secrets.remove(&assignment.instance).unwrap_or_default();
    }
}

/// The one way in which values in clear are written and read: between members and agents, on an encrypted link.
pub(crate) mod told {
    use super::{BTreeMap, Clear, InstanceId, Secrets};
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
        let clear = |(name, it): (String, ByteBuf)| (name, Clear::new(it.into_vec()));
        Ok(all.into_iter().map(|(instance, it)| (instance, it.into_iter().map(clear).collect())).collect())
    }

    /// A single value, or none.
    pub(in super::super) mod one {
        use super::{ByteBuf, Clear, Deserialize, Deserializer, Serializer};
        use serde::Serialize;

        #[expect(clippy::ref_option, reason = "this is how it is called")]
        pub(in crate::protocol) fn serialize<S: Serializer>(
            value: &Option<Clear>,
            serializer: S,
        ) -> Result<S::Ok, S::Error> {
            value.as_ref().map(|it| ByteBuf::from(it.expose())).serialize(serializer)
        }

        pub(in crate::protocol) fn deserialize<'de, D: Deserializer<'de>>(
            deserializer: D,
        ) -> Result<Option<Clear>, D::Error> {
            Ok(Option::<ByteBuf>::deserialize(deserializer)?.map(|it| Clear::new(it.into_vec())))
        }
    }
}
