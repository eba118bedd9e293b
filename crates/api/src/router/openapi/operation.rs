//! An endpoint in words, and how it is put together.

use serde_json::{Value, json};
use wire::schemas::Schema;
use wire::{v2, v3};

/// What an endpoint does, takes and answers.
pub(super) struct Operation {
    /// One sentence, without its full stop.
    pub(super) summary: &'static str,
    pub(super) query: Vec<Parameter>,
    pub(super) body: Option<Body>,
    pub(super) answers: Vec<Answer>,
    fails: &'static [u16],
    is_local: bool,
}

/// A parameter of the query.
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
    /// It may stand more than once.
    Texts,
    /// One of these, more than once.
    Words(&'static [&'static str]),
}

/// A request's body.
pub(super) struct Body {
    pub(super) kinds: &'static [&'static str],
    pub(super) schema: Schema,
}

/// An answer that is no failure.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) what: &'static str,
    /// By media type.
    pub(super) content: Vec<(&'static str, Schema)>,
    pub(super) headers: &'static [(&'static str, &'static str)],
}

pub(super) const JSON: &str = "application/json";
pub(super) const DEPLOYMENT: (&str, &str) = ("Marathon-Deployment-Id", "The deployment that carries the change out.");
pub(super) const LOCATION: (&str, &str) = ("Location", "Where the new one is found.");

const WAIT: [Parameter; 3] = [
    text("waitForLock", "For how long, such as `15m`, it is waited for deployments that hold the app, instead of 409."),
    flag("waitForManual", "Whether it is waited for somebody's lock as well."),
    text("place", "The place in the line, as the header `Ekiden-Place` of the last 409 told it."),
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

/// One that may stand more than once.
pub(super) const fn texts(name: &'static str, what: &'static str) -> Parameter {
    Parameter { name, what, form: Form::Texts }
}

/// Some of these words.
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
    /// Statuses with the body of an error: those of the endpoint, and those that every request may meet.
    pub(super) fn failures(&self, path: &str) -> Vec<u16> {
        // The path or the query is malformed; the body is too slow or too long.
        let mut failures = vec![400, 408, 413];
        failures.extend(self.fails);
        if !self.is_local {
            // The leader is not known or not reached, or cannot answer now.
            failures.extend([502, 503]);
        }
        if self.body.is_some() {
            failures.extend([415, 422]);
        }
        if path.contains("{id}") {
            // The path is no id; or it is the root's, written `%2F`, which leaves the path of something else, with other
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
        // What takes over from others can wait for them instead.
        if parameters.iter().any(|it| it.name == "force") {
            self.query.extend(WAIT);
        }
        self
    }

    pub(super) fn reads(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON], schema });
        self
    }

    /// Reads JSON, and JSON merge patches.
    pub(super) fn patches(mut self, schema: Schema) -> Self {
        self.body = Some(Body { kinds: &[JSON, "application/merge-patch+json"], schema });
        self
    }

    pub(super) fn answers(mut self, status: u16, what: &'static str, schema: Schema) -> Self {
        self.answers.push(Answer { status, what, content: vec![(JSON, schema)], headers: &[] });
        self
    }

    /// Answers with these headers.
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

    /// Answers in one of several forms.
    pub(super) fn answers_in(mut self, status: u16, what: &'static str, content: &[(&'static str, Schema)]) -> Self {
        self.answers.push(Answer { status, what, content: content.to_vec(), headers: &[] });
        self
    }

    /// Answers without a body.
    pub(super) fn answers_empty(mut self, status: u16, what: &'static str) -> Self {
        self.answers.push(Answer { status, what, content: Vec::new(), headers: &[] });
        self
    }

    /// Sends the client elsewhere.
    pub(super) fn redirects(mut self, what: &'static str) -> Self {
        let headers = &[("Location", "Where to go.")];
        self.answers.push(Answer { status: 302, what, content: Vec::new(), headers });
        self
    }

    /// Answers with the deployment that carries a change out.
    pub(super) fn deploys(mut self) -> Self {
        let content = vec![(JSON, Schema::of::<v2::DeploymentResult>())];
        let what = "The change is accepted.";
        self.answers.push(Answer { status: 200, what, content, headers: &[DEPLOYMENT] });
        self
    }

    /// Answers with the deployment that carries a change out, or with something else where that was asked for.
    pub(super) fn deploys_or<T: schemars::JsonSchema>(mut self) -> Self {
        let content = vec![(JSON, Schema::either::<v2::DeploymentResult, T>())];
        self.answers.push(Answer { status: 200, what: "The change is accepted.", content, headers: &[] });
        self
    }

    /// Answers that something new is accepted.
    pub(super) fn creates(mut self, schema: Schema) -> Self {
        let what = "It is accepted, and new.";
        self.answers.push(Answer {
            status: 201,
            what,
            content: vec![(JSON, schema)],
            headers: &[DEPLOYMENT, LOCATION],
        });
        self
    }

    /// Answers with the deployment that carries an order out.
    pub(super) fn accepts_order(mut self) -> Self {
        const REPEATED: (&str, &str) =
            ("Idempotency-Replayed", "`true` where a request of this `Idempotency-Key` had been carried out before.");
        let what = "It is accepted, or was before.";
        let content = vec![(JSON, Schema::of::<v3::Deployed>())];
        self.answers.push(Answer { status: 202, what, content, headers: &[DEPLOYMENT, LOCATION, REPEATED] });
        self
    }

    pub(super) fn fails(mut self, statuses: &'static [u16]) -> Self {
        self.fails = statuses;
        self
    }

    /// Every member answers for itself.
    pub(super) fn local(mut self) -> Self {
        self.is_local = true;
        self
    }
}
