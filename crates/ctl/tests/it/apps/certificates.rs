//! Tests of `ekiden cert`.

use crate::fake::{FakeServer, check};
use serde_json::{Value, json};

fn certificate(serial: &str, more: &Value) -> Value {
    let mut it = json!({
        "name": "pay.test", "status": "valid", "hosts": ["pay.test"], "apps": ["/pay/api"], "source": "acme",
        "serial": serial, "notAfter": "2026-12-21T06:00:00.000Z", "renewAt": "2026-11-21T04:00:00.000Z", "renewing": false,
    });
    it.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    it
}

fn failing() -> Value {
    let failure = json!({ "reason": "refused", "attempts": 2, "at": "", "retryAt": "2026-11-21T05:30:00.000Z" });
    certificate("1", &json!({ "status": "failing", "message": "the last order failed: refused", "failure": failure }))
}

#[tokio::test]
async fn list_explains_problems() {
    let fake = FakeServer::new().on("GET /v3/certificates", 200, json!({ "certificates": [failing()] }));
    check(
        &fake.run("cert list").await,
        "
-- stdout
NAME      STATUS   SOURCE  EXPIRES  RENEWS  APPS
pay.test  failing  acme    in 30d   1h ago  /pay/api
-- stderr
! the certificate for pay.test expires in 30d: the last order failed: refused (attempt 2; the next is due in 5m)
-- exit 0
",
    );
}

#[tokio::test]
async fn renew_succeeds_only_with_a_new_certificate() {
    let renewing = || certificate("1", &json!({ "renewing": true }));
    for (last, expected) in [
        (certificate("2", &json!({})), "pay.test  renewed; expires in 30d\n-- exit 0"),
        (failing(), "error: cannot renew the certificate for pay.test: refused"),
    ] {
        let fake = FakeServer::new()
            .on("POST /v3/certificates/renew", 202, renewing())
            .once("GET /v3/certificates", 200, json!({ "certificates": [renewing()] }))
            .on("GET /v3/certificates", 200, json!({ "certificates": [last] }));
        let output = fake.run("cert renew pay.test").await;
        assert!(output.contains(expected), "{output}");
    }
}
