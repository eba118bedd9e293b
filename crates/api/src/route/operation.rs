//! A builder for endpoint descriptions.

use serde_json::{Value, json};
use wire::schemas::Schema;
use wire::{v2, v3};

/// An endpoint's summary, parameters and responses.
pub(crate) struct Operation {
    /// One sentence without a final period.
    pub(crate) summary: &'static str,
    pub(crate) query: Vec<Parameter>,
    pub(crate) body: Option<Body>,
    pub(crate) responses: Vec<ResponseSpec>,
    errors: &'static [u16],
    is_local: bool,
}

/// A query parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parameter {
    name: &'static str,
    description: &'static str,
    kind: ParameterKind,
}

#[derive(Clone, Copy, Debug)]
enum ParameterKind {
    Flag,
    Text,
    Required,
    /// A repeatable string.
    Texts,
    /// A repeatable enum value.
    Enum(&'static [&'static str]),
}

/// A request body.
pub(crate) struct Body {
    pub(crate) media_types: &'static [&'static str],
    pub(crate) schema: Schema,
}

/// A successful response.
pub(crate) struct ResponseSpec {
    pub(crate) status: u16,
    pub(crate) description: &'static str,
    /// By media type.
    pub(crate) content: Vec<(&'static str, Schema)>,
    pub(crate) headers: &'static [(&'static str, &'static str)],
}

pub(crate) const FORCE: Parameter =
    flag("force", "Supersede a deployment that locks the app, instead of failing with 409.");
pub(crate) const STRICT: Parameter = flag("strict", "Reject fields that have no effect.");
pub(crate) const JSON: &str = "application/json";
pub(crate) const DEPLOYMENT: (&str, &str) = ("Marathon-Deployment-Id", "The deployment that applies the change.");
pub(crate) const LOCATION: (&str, &str) = ("Location", "The URL of the new resource.");

const WAIT: [Parameter; 3] = [
    text(
        "waitForLock",
        "How long to wait for deployments that lock the app, such as `15m`, instead of failing with 409.",
    ),
    flag("waitForManual", "Also wait for user locks."),
    text("place", "The queue ticket from the `Ekiden-Place` header of the last 409 response."),
];

pub(crate) const fn endpoint_spec(summary: &'static str) -> Operation {
    Operation { summary, query: Vec::new(), body: None, responses: Vec::new(), errors: &[], is_local: false }
}

pub(crate) const fn flag(name: &'static str, description: &'static str) -> Parameter {
    Parameter { name, description, kind: ParameterKind::Flag }
}

pub(crate) const fn text(name: &'static str, description: &'static str) -> Parameter {
    Parameter { name, description, kind: ParameterKind::Text }
}

pub(crate) const fn required(name: &'static str, description: &'static str) -> Parameter {
    Parameter { name, description, kind: ParameterKind::Required }
}

/// A repeatable string parameter.
pub(crate) const fn texts(name: &'static str, description: &'static str) -> Parameter {
    Parameter { name, description, kind: ParameterKind::Texts }
}

/// A repeatable enum parameter.
pub(crate) const fn enum_param(
    name: &'static str,
    description: &'static str,
    of: &'static [&'static str],
) -> Parameter {
    Parameter { name, description, kind: ParameterKind::Enum(of) }
}

impl Parameter {
    pub(crate) fn to_json(self) -> Value {
        let schema = match self.kind {
            ParameterKind::Flag => json!({ "type": "boolean" }),
            ParameterKind::Text | ParameterKind::Required => json!({ "type": "string" }),
            ParameterKind::Texts => json!({ "type": "array", "items": { "type": "string" } }),
            ParameterKind::Enum(words) => json!({ "type": "array", "items": { "type": "string", "enum": words } }),
        };
        json!({
            "name": self.name,
            "in": "query",
            "required": matches!(self.kind, ParameterKind::Required),
            "description": self.description,
            "schema": schema,
        })
    }
}

impl Operation {
    /// Returns the endpoint's error statuses, including those common to all requests.
    pub(crate) fn failures(&self, path: &str) -> Vec<u16> {
        // Malformed path or query; body too slow or too large.
        let mut failures = vec![400, 408, 413];
        failures.extend(self.errors);
        if !self.is_local {
            // The leader is unknown, unreachable or temporarily unavailable.
            failures.extend([502, 503]);
        }
        if self.body.is_some() {
            failures.extend([415, 422]);
        }
        if path.contains("{id}") {
            // The path is not a valid ID, or it is the root (`%2F`), which resolves to another route with other
            // methods.
            failures.extend([405, 422]);
        }
        let is_json_alone = self.responses.iter().all(|it| matches!(it.content.as_slice(), [] | [(JSON, _)]));
        if is_json_alone || self.responses.iter().any(|it| it.content.iter().any(|it| it.0 == "text/event-stream")) {
            failures.push(406);
        }
        failures.sort_unstable();
        failures.dedup();
        failures
    }

    pub(crate) fn query(mut self, parameters: &[Parameter]) -> Self {
        self.query.extend(parameters);
        // Any request that can supersede a deployment can also wait for it.
        if parameters.iter().any(|it| it.name == "force") {
            self.query.extend(WAIT);
        }
        self
    }

    pub(crate) fn request_body(mut self, schema: Schema) -> Self {
        self.body = Some(Body { media_types: &[JSON], schema });
        self
    }

    /// Accepts JSON and JSON merge patches.
    pub(crate) fn patch_body(mut self, schema: Schema) -> Self {
        self.body = Some(Body { media_types: &[JSON, "application/merge-patch+json"], schema });
        self
    }

    pub(crate) fn responses(mut self, status: u16, description: &'static str, schema: Schema) -> Self {
        self.responses.push(ResponseSpec { status, description, content: vec![(JSON, schema)], headers: &[] });
        self
    }

    /// Adds a response with headers.
    pub(crate) fn response_with_headers(
        mut self,
        status: u16,
        description: &'static str,
        schema: Schema,
        headers: &'static [(&'static str, &'static str)],
    ) -> Self {
        self.responses.push(ResponseSpec { status, description, content: vec![(JSON, schema)], headers });
        self
    }

    /// Adds a response with several media types.
    pub(crate) fn response_with_content(
        mut self,
        status: u16,
        description: &'static str,
        content: &[(&'static str, Schema)],
    ) -> Self {
        self.responses.push(ResponseSpec { status, description, content: content.to_vec(), headers: &[] });
        self
    }

    /// Adds a response without a body.
    pub(crate) fn empty_response(mut self, status: u16, description: &'static str) -> Self {
        self.responses.push(ResponseSpec { status, description, content: Vec::new(), headers: &[] });
        self
    }

    /// Adds a redirect.
    pub(crate) fn redirects(mut self, description: &'static str) -> Self {
        let headers = &[("Location", "The redirect target.")];
        self.responses.push(ResponseSpec { status: 302, description, content: Vec::new(), headers });
        self
    }

    /// Adds a response with the deployment that applies the change.
    pub(crate) fn deploys(mut self) -> Self {
        let content = vec![(JSON, Schema::of::<v2::DeploymentResult>())];
        let description = "The change is accepted.";
        self.responses.push(ResponseSpec { status: 200, description, content, headers: &[DEPLOYMENT] });
        self
    }

    /// Adds a response with the deployment or, on request, a `T`.
    pub(crate) fn deploys_or<T: schemars::JsonSchema>(mut self) -> Self {
        let content = vec![(JSON, Schema::either::<v2::DeploymentResult, T>())];
        self.responses.push(ResponseSpec {
            status: 200,
            description: "The change is accepted.",
            content,
            headers: &[],
        });
        self
    }

    /// Adds a 201 response.
    pub(crate) fn creates(mut self, schema: Schema) -> Self {
        let description = "The resource is created.";
        self.responses.push(ResponseSpec {
            status: 201,
            description,
            content: vec![(JSON, schema)],
            headers: &[DEPLOYMENT, LOCATION],
        });
        self
    }

    /// Adds the 202 response to a deploy request.
    pub(crate) fn accepts_deploy(mut self) -> Self {
        const REPEATED: (&str, &str) =
            ("Idempotency-Replayed", "`true` if a request with this `Idempotency-Key` was already executed.");
        let description = "The request is accepted, or was accepted earlier.";
        let content = vec![(JSON, Schema::of::<v3::DeployResponse>())];
        self.responses.push(ResponseSpec {
            status: 202,
            description,
            content,
            headers: &[DEPLOYMENT, LOCATION, REPEATED],
        });
        self
    }

    pub(crate) fn errors(mut self, statuses: &'static [u16]) -> Self {
        self.errors = statuses;
        self
    }

    /// Marks the endpoint as served by any server, without forwarding to the leader.
    pub(crate) fn local(mut self) -> Self {
        self.is_local = true;
        self
    }
}
