//! A builder for endpoint descriptions.

use serde_json::{Value, json};
use wire::schemas::Schema;
use wire::{v2, v3};

/// An endpoint's summary, parameters and responses.
pub(super) struct Operation {
    /// One sentence without a final period.
    pub(super) summary: &'static str,
    pub(super) query: Vec<Parameter>,
    pub(super) body: Option<Body>,
    pub(super) answers: Vec<Answer>,
    fails: &'static [u16],
    is_local: bool,
}

/// A query parameter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parameter {
    name: &'static str,
    what: &'static str,
    form: Form,
}

#[derive(Clone, Copy, Debug)]
enum Form {
    Flag,
    Text,
    Required,
    /// A repeatable string.
    Texts,
    /// A repeatable enum value.
    Words(&'static [&'static str]),
}

/// A request body.
pub(super) struct Body {
    pub(super) kinds: &'static [&'static str],
    pub(super) schema: Schema,
}

/// A successful response.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) what: &'static str,
    /// By media type.
    pub(super) content: Vec<(&'static str, Schema)>,
    pub(super) headers: &'static [(&'static str, &'static str)],
}

pub(super) const JSON: &str = "application/json";
pub(super) const DEPLOYMENT: (&str, &str) = ("Marathon-Deployment-Id", "The deployment that applies the change.");
pub(super) const LOCATION: (&str, &str) = ("Location", "The URL of the new resource.");

const WAIT: [Parameter; 3] = [
    text(
        "waitForLock",
        "How long to wait for deployments that lock the app, such as `15m`, instead of failing with 409.",
    ),
    flag("waitForManual", "Also wait for user locks."),
    text("place", "The queue ticket from the `Ekiden-Place` header of the last 409 response."),
];

pub(super) const fn does(summary: &'static str) -> Operation {
    Operation { summary, query: Vec::new(), body: None, answers: Vec::new(), fails: &[], is_local: false }
}

pub(super) const fn flag(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Flag }
}

pub(super) const fn text(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Text }
}

pub(super) const fn required(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Required }
}

/// A repeatable string parameter.
pub(super) const fn texts(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Texts }
}

/// A repeatable enum parameter.
pub(super) const fn words(name: &'static str, what: &'static str, of: &'static [&'static str]) -> Parameter {
    Parameter { name, what, form: Form::Words(of) }
}

impl Parameter {
    pub(super) fn to_json(self) -> Value {
        let schema = match self.form {
            Form::Flag => json!({ "type": "boolean" }),
            Form::Text | Form::Required => json!({ "type": "string" }),
            Form::Texts => json!({ "type": "array", "items": { "type": "string" } }),
            Form::Words(words) => json!({ "type": "array", "items": { "type": "string", "enum": words } }),
        };
        json!({
            "name": self.name,
            "in": "query",
            "required": matches!(self.form, Form::Required),
            "description": self.what,
            "schema": schema,
        })
    }
}

impl Operation {
    /// Returns the endpoint's error statuses, including those common to all requests.
    pub(super) fn failures(&self, path: &str) -> Vec<u16> {
        // Malformed path or query; body too slow or too large.
        let mut failures = vec![400, 408, 413];
        failures.extend(self.fails);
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
        let is_json_alone = self.answers.iter().all(|it| matches!(it.content.as_slice(), [] | [(JSON, _)]));
        if is_json_alone || self.answers.iter().any(|it| it.content.iter().any(|it| it.0 == "text/event-stream")) {
            failures.push(406);
        }
        failures.sort_unstable();
        failures.dedup();
        failures
    }

    pub(super) fn query(mut self, parameters: &[Parameter]) -> Self {
        self.query.extend(parameters);
        // Any request that can supersede a deployment can also wait for it.
        if parameters.iter().any(|it| it.name == "force") {
            self.query.extend(WAIT);
        }
        self
    }

    pub(super) fn reads(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON], schema });
        self
    }

    /// Accepts JSON and JSON merge patches.
    pub(super) fn patches(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON, "application/merge-patch+json"], schema });
        self
    }

    pub(super) fn answers(mut self, status: u16, what: &'static str, schema: Schema) -> Self {
        self.answers.push(Answer { status, what, content: vec![(JSON, schema)], headers: &[] });
        self
    }

    /// Adds a response with headers.
    pub(super) fn answers_with(
        mut self,
        status: u16,
        what: &'static str,
        schema: Schema,
        headers: &'static [(&'static str, &'static str)],
    ) -> Self {
        self.answers.push(Answer { status, what, content: vec![(JSON, schema)], headers });
        self
    }

    /// Adds a response with several media types.
    pub(super) fn answers_in(mut self, status: u16, what: &'static str, content: &[(&'static str, Schema)]) -> Self {
        self.answers.push(Answer { status, what, content: content.to_vec(), headers: &[] });
        self
    }

    /// Adds a response without a body.
    pub(super) fn answers_empty(mut self, status: u16, what: &'static str) -> Self {
        self.answers.push(Answer { status, what, content: Vec::new(), headers: &[] });
        self
    }

    /// Adds a redirect.
    pub(super) fn redirects(mut self, what: &'static str) -> Self {
        let headers = &[("Location", "The redirect target.")];
        self.answers.push(Answer { status: 302, what, content: Vec::new(), headers });
        self
    }

    /// Adds a response with the deployment that applies the change.
    pub(super) fn deploys(mut self) -> Self {
        let content = vec![(JSON, Schema::of::<v2::DeploymentResult>())];
        let what = "The change is accepted.";
        self.answers.push(Answer { status: 200, what, content, headers: &[DEPLOYMENT] });
        self
    }

    /// Adds a response with the deployment or, on request, a `T`.
    pub(super) fn deploys_or<T: schemars::JsonSchema>(mut self) -> Self {
        let content = vec![(JSON, Schema::either::<v2::DeploymentResult, T>())];
        self.answers.push(Answer { status: 200, what: "The change is accepted.", content, headers: &[] });
        self
    }

    /// Adds a 201 response.
    pub(super) fn creates(mut self, schema: Schema) -> Self {
        let what = "The resource is created.";
        self.answers.push(Answer {
            status: 201,
            what,
            content: vec![(JSON, schema)],
            headers: &[DEPLOYMENT, LOCATION],
        });
        self
    }

    /// Adds the 202 response to a deploy request.
    pub(super) fn accepts_order(mut self) -> Self {
        const REPEATED: (&str, &str) =
            ("Idempotency-Replayed", "`true` if a request with this `Idempotency-Key` was already executed.");
        let what = "The request is accepted, or was accepted earlier.";
        let content = vec![(JSON, Schema::of::<v3::Deployed>())];
        self.answers.push(Answer { status: 202, what, content, headers: &[DEPLOYMENT, LOCATION, REPEATED] });
        self
    }

    pub(super) fn fails(mut self, statuses: &'static [u16]) -> Self {
        self.fails = statuses;
        self
    }

    /// Marks the endpoint as served by any server, without forwarding to the leader.
    pub(super) fn local(mut self) -> Self {
        self.is_local = true;
        self
    }
}
