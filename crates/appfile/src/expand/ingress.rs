//! Expands `ingress` into the settings of numbered routes.

use super::super::diagnostic::Diagnostic;
use super::super::names;
use super::super::tree::{Data, Field, Node};
use super::Expander;
use wire::settings::{Declaration, ROUTES_MAX, RouteSettings, route_label};

impl Expander<'_> {
    /// Expands a host name, a route, or a list of either.
    pub(super) fn ingress(&mut self) {
        let Some(ingress) = self.take("ingress") else { return };
        match &ingress.node.data {
            Data::List(items) if items.len() > ROUTES_MAX => {
                let what = format!("the app has {} routes, but the limit is {ROUTES_MAX}", items.len());
                self.faults.push(Diagnostic::new(ingress.at, what).hint("use a wildcard such as `*.example.com`"));
            }
            Data::List(items) => {
                for (n, node) in items.iter().enumerate() {
                    self.route(n, &Field { name: ingress.name.clone(), at: node.at, node: node.clone() });
                }
            }
            _ => self.route(0, &ingress),
        }
    }

    fn route(&mut self, n: usize, route: &Field) {
        const HINT: &str = "write `ingress: pay.example.com`, or `ingress: { tcp: 5432 }`";
        match &route.node.data {
            Data::Text(_) => return self.set_in_route(n, &RouteSettings::DECLARED.host, route),
            Data::Map(_) => {}
            _ => {
                let what = format!("a route must be a host name or a map, but this is {}", route.node.kind());
                return self.faults.push(Diagnostic::new(route.node.at, what).hint(HINT));
            }
        }
        let fields = self.fields_of(route, names::INGRESS);
        if !fields.iter().any(|it| matches!(it.name.as_str(), "host" | "tcp")) {
            return self.faults.push(Diagnostic::new(route.at, "a route needs a `host` or a `tcp` port").hint(HINT));
        }
        for field in fields {
            match names::INGRESS.setting(&field.name) {
                Some(setting) => self.set_in_route(n, setting, &field),
                None => self.tls(n, &field),
            }
        }
    }

    /// Expands `tls`, which is a mode or a map.
    fn tls(&mut self, n: usize, tls: &Field) {
        const WRONG: &str = "`tls` must be `auto`, `off` or `{ secret: NAME }`";
        let mode = &RouteSettings::DECLARED.tls;
        match &tls.node.data {
            Data::Map(_) => {
                let fields = self.fields_of(tls, names::TLS);
                if fields.is_empty() {
                    self.report(tls.node.at, WRONG);
                }
                for field in fields {
                    if let Some(setting) = names::TLS.setting(&field.name) {
                        self.set_in_route(n, setting, &field);
                    }
                }
            }
            // YAML reads a bare `off` as false.
            Data::Bool(is_on) => {
                let node = Node::text(tls.node.at, if *is_on { "auto" } else { "off" });
                self.set_in_route(n, mode, &Field { node, ..tls.clone() });
            }
            _ if matches!(tls.node.as_text(), Some("auto" | "off")) => self.set_in_route(n, mode, tls),
            _ => self.report(tls.node.at, WRONG),
        }
    }

    fn set_in_route(&mut self, n: usize, setting: &Declaration, field: &Field) {
        self.set("ingress", setting, &route_label(n, setting), field);
    }
}

#[cfg(test)]
mod tests {
    use crate::{Overrides, check, diagnostics_error, read, shorten};
    use serde_json::{Value, json};

    fn file(fields: &str) -> String {
        format!("project: pay\napps:\n  web:\n    image: web\n    ports: {{ http: 8080 }}\n    {fields}\n")
    }

    fn definitions(text: &str, environment: Option<&str>) -> Vec<Value> {
        let (apps, faults) =
            read(text, &Overrides { environment: environment.map(str::to_owned), ..Overrides::default() });
        assert_eq!((faults, check(&apps[0])), (vec![], vec![]), "{text}");
        apps.iter().map(|it| it.definition.to_json()).collect()
    }

    #[test]
    fn short_forms_become_labels_and_convert_back() {
        for short in [
            json!({ "ingress": "pay.example.com" }),
            json!({ "ingress": { "host": "a.b", "path": "/x", "stripPath": true, "port": "http", "tls": "off" } }),
            json!({ "ingress": ["a.b", { "host": "c.d", "tls": { "secret": "cert" }, "redirect": false, "sticky": true }] }),
            json!({ "ingress": { "tcp": 5432, "port": 8080 }, "drainTimeout": "5m", "stopDelay": "10s" }),
            json!({ "ports": { "http": { "port": 8080, "appProtocol": "grpc", "labels": { "a": "b" } } } }),
        ] {
            let mut app = json!({ "id": "/web", "image": "web", "ports": { "http": 8080 } });
            app.as_object_mut().unwrap().extend(short.as_object().unwrap().clone());
            let definition = definitions(&app.to_string(), None).remove(0);
            assert_eq!(Value::Object(shorten(definition.as_object().unwrap()).unwrap()), app, "{definition}");
        }
        let labels = &definitions(&file("ingress: { host: a.b, tls: off }"), None)[0]["labels"];
        assert_eq!(*labels, json!({ "EKIDEN_INGRESS_0_HOST": "a.b", "EKIDEN_INGRESS_0_TLS": "off" }));
    }

    #[test]
    fn each_environment_has_its_own_routes_and_the_release_job_has_none() {
        let text = file("release: migrate\n    ingress: [staging.example.com, old.example.com]")
            + "environments: { production: { project: prod, apps: { web: { ingress: example.com } } } }";
        let [web, job] = &definitions(&text, Some("production"))[..] else { panic!("an app and its job") };
        let hosts = |app: &Value| app["labels"].as_object().unwrap().keys().filter(|it| it.contains("INGRESS")).count();
        assert_eq!((&web["labels"]["EKIDEN_INGRESS_0_HOST"], hosts(web), hosts(job)), (&json!("example.com"), 1, 0));
    }

    #[test]
    fn errors_have_the_files_keys_and_line() {
        for (fields, expect) in [
            ("ingress: https://a.b", "ingress: must be only a host name"),
            ("ingress: [a.b, { host: a.b }]", "ingress.host: repeats the route a.b/"),
            ("ingress: { host: a.b, path: api }", "ingress.path: must start with a slash"),
            (
                "ingress: { host: a.b, port: web }",
                "ingress.port: must be the name or number of one of the app's TCP ports: http, 8080",
            ),
            ("ingress: { tcp: 70000 }", "ingress.tcp: must be a port number"),
            ("ingress: { host: a.b, tls: maybe }", "`tls` must be"),
            ("ingress: { host: a.b, stickey: true }", "did you mean `sticky`?"),
            ("ingress: { path: /a }", "a route needs a `host`"),
            (&*format!("ingress: [{}]", "a.b, ".repeat(2000)), "the app has 2000 routes, but the limit is 100"),
            ("ingress: 80", "a route must be a host name or a map"),
            ("ingress: a.b\n    job: true", "ingress: is not allowed for a job"),
            ("stopDelay: 2h", "stopDelay: must be a whole number of seconds, at most 3600"),
        ] {
            let text = file(fields);
            let (apps, mut faults) = read(&text, &Overrides::default());
            faults.extend(apps.iter().flat_map(check));
            let printed = diagnostics_error("f.yaml", &text, &faults).to_string();
            assert!(printed.contains(expect) && printed.contains("f.yaml:6:"), "{printed}");
        }
    }
}
