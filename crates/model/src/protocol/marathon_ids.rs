//! Marathon-compatible IDs, as shown to containers and in Consul.

use crate::{AppId, InstanceId};

/// Returns Marathon's task ID, such as `pay_api.4f3c…`: the app path with `_` for `/`, then the instance ID.
pub fn task_id(app: &AppId, instance: InstanceId) -> String {
    format!("{}.{instance}", app.joined("_"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterId;

    #[test]
    fn task_ids_match_marathon_format() {
        let instance = InstanceId::derive(ClusterId(0xabc), 1, 0);
        let app = AppId::parse("/pay/api").unwrap();
        assert_eq!(task_id(&app, instance), format!("pay_api.{instance}"));
    }
}
