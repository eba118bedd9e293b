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
    pub(crate) answers: Vec<Answer>,
    fails: &'static [u16],
    is_local: bool,
}

/// A query parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parameter {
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
pub(crate) struct Body {
    pub(crate) kinds: &'static [&'static str],
    pub(crate) schema: Schema,
}

/// A successful response.
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) what: &'static str,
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

pub(crate) const fn does(summary: &'static str) -> Operation {
    Operation { summary, query: Vec::new(), body: None, answers: Vec::new(), fails: &[], is_local: false }
}

pub(crate) const fn flag(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Flag }
}

pub(crate) const fn text(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Text }
}

pub(crate) const fn required(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Required }
}

/// A repeatable string parameter.
pub(crate) const fn texts(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Texts }
}

/// A repeatable enum parameter.
pub(crate) const fn words(name: &'static str, what: &'static str, of: &'static [&'static str]) -> Parameter {
    Parameter { name, what, form: Form::Words(of) }
}

impl Parameter {
    pub(crate) fn to_json(self) -> Value {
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
    pub(crate) fn failures(&self, path: &str) -> Vec<u16> {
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

    pub(crate) fn query(mut self, parameters: &[Parameter]) -> Self {
        self.query.extend(parameters);
        // Any request that can supersede a deployment can also wait for it.
        if parameters.iter().any(|it| it.name == "force") {
            self.query.extend(WAIT);
        }
        self
    }

    pub(crate) fn reads(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON], schema });
        self
    }

    /// Accepts JSON and JSON merge patches.
    pub(crate) fn patches(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON, "application/merge-patch+json"], schema });
        self
    }

    pub(crate) fn answers(mut self, status: u16, what: &'static str, schema: Schema) -> Self {
        self.answers.push(Answer { status, what, content: vec![(JSON, schema)], headers: &[] });
        self
    }

    /// Adds a response with headers.
    pub(crate) fn answers_with(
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
    pub(crate) fn answers_in(mut self, status: u16, what: &'static str, content: &[(&'static str, Schema)]) -> Self {
        self.answers.push(Answer { status, what, content: content.to_vec(), headers: &[] });
        self
    }

    /// Adds a response without a body.
    pub(crate) fn answers_empty(mut self, status: u16, what: &'static str) -> Self {
        self.answers.push(Answer { status, what, content: Vec::new(), headers: &[] });
        self
    }

    /// Adds a redirect.
    pub(crate) fn redirects(mut self, what: &'static str) -> Self {
        let headers = &[("Location", "The redirect target.")];
        self.answers.push(Answer { status: 302, what, content: Vec::new(), headers });
        self
    }

    /// Adds a response with the deployment that applies the change.
    pub(crate) fn deploys(mut self) -> Self {
        let content = vec![(JSON, Schema::of::<v2::DeploymentResult>())];
        let what = "The change is accepted.";
        self.answers.push(Answer { status: 200, what, content, headers: &[DEPLOYMENT] });
        self
    }

    /// Adds a response with the deployment or, on request, a `T`.
    pub(crate) fn deploys_or<T: schemars::JsonSchema>(mut self) -> Self {
        let content = vec![(JSON, Schema::either::<v2::DeploymentResult, T>())];
        self.answers.push(Answer { status: 200, what: "The change is accepted.", content, headers: &[] });
        self
    }

    /// Adds a 201 response.
    pub(crate) fn creates(mut self, schema: Schema) -> Self {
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
    pub(crate) fn accepts_order(mut self) -> Self {
        const REPEATED: (&str, &str) =
            ("Idempotency-Replayed", "`true` if a request with this `Idempotency-Key` was already executed.");
        let what = "The request is accepted, or was accepted earlier.";
        let content = vec![(JSON, Schema::of::<v3::Deployed>())];
        self.answers.push(Answer { status: 202, what, content, headers: &[DEPLOYMENT, LOCATION, REPEATED] });
        self
    }

    pub(crate) fn fails(mut self, statuses: &'static [u16]) -> Self {
        self.fails = statuses;
        self
    }

    /// Marks the endpoint as served by any server, without forwarding to the leader.
    pub(crate) fn local(mut self) -> Self {
        self.is_local = true;
        self
    }
}
