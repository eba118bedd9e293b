//! Leadership, request forwarding, server info and events.

mod events_integration_test {
    use crate::world::{World, app, plain};
    use serde_json::json;

    #[test]
    fn receive_only_app_deployment_event() {
        let world = World::new();
        let mut events = world.listen("?event_type=deployment_info&event_type=deployment_success");
        world.run(plain("/a", 1));
        world.change_and_settle("PUT /v2/apps/a", json!({ "instances": 2 }));
        let reported = [events.next(), events.next(), events.next(), events.next()].map(|it| it.0);
        assert_eq!(reported, ["deployment_info", "deployment_success", "deployment_info", "deployment_success"]);
    }

    /// Differs: Plans contain placeholders for `original` and `target`, which some clients require, instead of the root
    /// group with all its apps.
    #[test]
    fn always_receive_only_small_events() {
        let world = World::new();
        for n in 0..20 {
            world.run(app(&format!("/a{n}"), 1));
        }
        let mut events = world.listen("?plan-format=light");
        let mut heavy = world.listen("");
        world.run(app("/b", 1));
        let reported = events.until("deployment_success");
        assert!(
            reported.iter().all(|it| it.1["plan"].get("original").is_none() && it.1["plan"].get("target").is_none())
        );
        let reported = heavy.until("deployment_success");
        assert!(reported.iter().any(|it| it.1["plan"]["original"]["id"] == "/"));
        assert!(reported.iter().all(|it| it.1.to_string().len() < 2_000 && !it.1.to_string().contains("/a1")));
    }
}

mod forward_to_leader_integration_test {
    use crate::world::{TestResponse, World, assert_error, plain, router};
    use api::testing::FakeControlPlane;
    use control::{Leadership, SubmitError};
    use serde_json::{Value, json};
    use std::net::{SocketAddr, TcpListener};

    /// A follower, its leader and the leader's address.
    struct ServerPair {
        follower: World,
        leader: FakeControlPlane,
        address: SocketAddr,
    }

    fn server_pair() -> ServerPair {
        let (follower, leader) = (World::new(), FakeControlPlane::new());
        let address = follower.serve(router(&leader));
        make_leader(&leader, address);
        make_follower(&follower, &address.to_string());
        ServerPair { follower, leader, address }
    }

    fn make_leader(fake: &FakeControlPlane, address: SocketAddr) {
        let this_http = address.to_string();
        fake.set_leadership(Leadership { leading: true, leader_http: Some(this_http.clone()), this_http });
    }

    fn make_follower(world: &World, leader: &str) {
        let this_http = "stand-by:8080".to_owned();
        world.fake.set_leadership(Leadership { leading: false, leader_http: Some(leader.to_owned()), this_http });
    }

    /// Returns an address that nothing listens on.
    fn unused_address() -> String {
        TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
    }

    fn was_forwarded(response: &TestResponse) -> bool {
        response.header("x-marathon-via") == "1.1 stand-by:8080"
    }

    #[test]
    fn direct_ping() {
        let response = World::new().request("GET /ping", Value::Null);
        assert_eq!((response.status, response.text.as_str()), (200, "pong"));
        assert!(!was_forwarded(&response));
    }

    /// Differs: Every server responds to a ping itself, so you can monitor each one even without a leader.
    #[test]
    fn forward_ping() {
        let world = World::new();
        make_follower(&world, &unused_address());
        let response = world.request("GET /ping", Value::Null);
        assert_eq!((response.status, response.text.as_str()), (200, "pong"));
        assert!(!was_forwarded(&response));
        let two = server_pair();
        let response = two.follower.request("GET /v2/leader", Value::Null);
        assert!(was_forwarded(&response), "other requests are forwarded");
    }

    /// Differs: An unknown path returns 404. Marathon's 500 makes clients fail over to another server.
    #[test]
    fn direct_404() {
        let response = World::new().request("GET /none", Value::Null);
        assert_error(&response, 404, "URI not found: /none");
    }

    #[test]
    fn forwarding_404() {
        let two = server_pair();
        let response = two.follower.request("GET /v2/apps/none", Value::Null);
        assert_error(&response, 404, "App '/none' does not exist");
        assert!(was_forwarded(&response));
        assert_eq!(response.header("x-marathon-leader"), format!("http://{}", two.address));
    }

    /// Differs: A temporary failure returns 503 with the reason and a `Retry-After` header.
    #[test]
    fn direct_internal_server_error() {
        let world = World::new();
        world.fake.set_failure(Some(SubmitError::Unavailable { why: "no quorum".to_owned() }));
        let response = world.request("GET /v2/apps", Value::Null);
        assert_eq!((response.status, response.header("retry-after")), (503, "1"));
        assert!(response.json["message"].as_str().unwrap().contains("no quorum"));
    }

    #[test]
    fn forwarding_internal_server_error() {
        let two = server_pair();
        two.leader.set_failure(Some(SubmitError::Unavailable { why: "no quorum".to_owned() }));
        let response = two.follower.request("GET /v2/apps", Value::Null);
        assert_eq!((response.status, response.header("retry-after")), (503, "1"));
        assert!(was_forwarded(&response) && response.json["message"].as_str().unwrap().contains("no quorum"));
    }

    #[test]
    fn forwarding_connection_failed() {
        let world = World::new();
        make_follower(&world, &unused_address());
        assert_error(&world.request("GET /v2/apps", Value::Null), 502, "Connection to leader refused.");
    }

    #[test]
    fn forwarding_loop() {
        let world = World::new();
        make_follower(&world, &unused_address());
        let response = world.send("GET /v2/apps", &[("x-marathon-via", "1.1 stand-by:8080, 1.1 stand-by:8080")], "");
        assert_error(&response, 502, "Detected proxying loop.");
    }

    #[test]
    fn forwarding_a_post_request_with_no_content_type_header_set() {
        let two = server_pair();
        let response = two.follower.send("POST /v2/apps", &[], &plain("/a", 1).to_string());
        assert_eq!(response.status, 201, "{}", response.text);
        assert!(was_forwarded(&response));
        assert!(two.leader.state().live_app(&crate::world::id("/a")).is_some(), "the leader has it");
        assert_eq!(two.follower.state().n_apps(), 0);
    }

    #[test]
    fn redirect_a_request_to_v2_events_to_a_leader() {
        let two = server_pair();
        let response = two.follower.send("GET /v2/events?event_type=x", &[("accept", "text/event-stream")], "");
        assert_eq!(response.status, 302);
        assert_eq!(response.header("location"), format!("http://{}/v2/events?event_type=x", two.address));
        assert_eq!(response.json, json!(null), "no body");
    }
}

mod app_deploy_integration_test {
    use crate::world::{World, plain, router};
    use api::testing::FakeControlPlane;
    use control::Leadership;

    #[test]
    fn create_a_simple_app_without_health_checks_via_secondary_proxying() {
        let (stand_by, leader) = (World::bare(), FakeControlPlane::new());
        leader.add_node("n1", 4, 4096);
        let address = stand_by.serve(router(&leader)).to_string();
        let follows = |leading, this: &str| Leadership {
            leading,
            leader_http: Some(address.clone()),
            this_http: this.to_owned(),
        };
        leader.set_leadership(follows(true, &address));
        stand_by.fake.set_leadership(follows(false, "stand-by:8080"));
        let response = stand_by.request("POST /v2/apps", plain("/a", 1));
        assert_eq!((response.status, response.header("x-marathon-via")), (201, "1.1 stand-by:8080"));
        leader.settle();
        assert_eq!(stand_by.app("/a")["tasksRunning"], 1);
    }
}

mod info_integration_test {
    use crate::world::World;
    use serde_json::json;

    #[test]
    fn v2_info_returns_the_right_values() {
        let info = World::new().get("/v2/info");
        assert_eq!(
            (&info["name"], &info["elected"], &info["leader"]),
            (&json!("marathon"), &json!(true), &json!("leader:8080"))
        );
        assert!(info["version"].as_str().unwrap().starts_with("1.11."), "{info}");
        assert!(info["buildref"].as_str().unwrap().starts_with("ekiden "), "{info}");
        assert_eq!(info["frameworkId"].as_str().unwrap().len(), 12);
        let config = &info["marathon_config"];
        assert_eq!((&config["local_port_min"], &config["local_port_max"]), (&json!(10000), &json!(20000)));
        assert_eq!(info["http_config"]["http_port"], 8080);
    }

    /// Differs: Ekiden does not use ZooKeeper, so there are no credentials to show.
    #[test]
    fn v2_info_doesnt_include_the_zk_credentials() {
        let info = World::new().get("/v2/info");
        assert_eq!((&info["zookeeper_config"]["zk"], info.to_string().contains('@')), (&json!(""), false));
    }
}

mod info_resource_test {
    use crate::world::World;

    /// Differs: Ekiden does not use ZooKeeper, so there are no credentials to redact.
    #[test]
    fn zk_credentials_are_redacted() {
        let config = World::new().get("/v2/info")["zookeeper_config"].clone();
        assert_eq!((&config["zk"], &config["zk_max_versions"]), (&"".into(), &50.into()));
        assert_eq!(config["zk_session_timeout"], 0);
    }
}

mod leader_integration_test {
    use crate::world::{World, assert_error, router};
    use api::testing::FakeControlPlane;
    use control::Leadership;
    use serde_json::{Value, json};

    #[test]
    fn all_nodes_return_the_same_leader() {
        let first = World::new();
        let leader = FakeControlPlane::new();
        let address = first.serve(router(&leader)).to_string();
        let set_role = |fake: &FakeControlPlane, leading, this: &str| {
            let leader_http = Some(address.clone());
            fake.set_leadership(Leadership { leading, leader_http, this_http: this.to_owned() });
        };
        set_role(&leader, true, &address);
        set_role(&first.fake, false, "m1:8080");
        assert_eq!(first.get("/v2/leader"), json!({ "leader": address }));
        set_role(&first.fake, false, "m2:8080");
        assert_eq!(first.get("/v2/leader"), json!({ "leader": address }));
        assert_eq!(first.get("/v2/info")["leader"], json!(address));
        let none = World::new();
        none.fake.set_leadership(Leadership { leading: true, leader_http: None, this_http: "m3:8080".to_owned() });
        assert_error(&none.request("GET /v2/leader", Value::Null), 404, "There is no leader");
    }
}

mod system_resource_integration_test {
    use crate::world::World;

    #[test]
    fn respond_to_a_ping() {
        let world = World::new();
        for (accept, kind, text) in [
            ("text/plain", "text/plain", "pong"),
            ("text/html", "text/html", "pong"),
            ("application/json", "application/json", "\"pong\""),
        ] {
            let response = world.send("GET /ping", &[("accept", accept)], "");
            assert_eq!((response.status, response.header("content-type"), response.text.as_str()), (200, kind, text));
        }
        assert_eq!(world.send("HEAD /ping", &[], "").status, 200);
    }
}

mod metrics_integration_test {
    use crate::world::{World, plain};

    #[test]
    fn have_metrics_in_the_prometheus_format() {
        let world = World::new();
        world.run(plain("/a", 2));
        let response = world.send("GET /metrics", &[("accept", "text/plain")], "");
        assert_eq!((response.status, response.header("content-type")), (200, "text/plain; version=0.0.4"));
        for line in ["# TYPE ekiden_apps gauge", "ekiden_apps 1", "ekiden_instances_wanted 2"] {
            assert!(response.text.lines().any(|it| it == line), "{line}\n{}", response.text);
        }
    }
}
