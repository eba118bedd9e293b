//! Serves a request to a route with options: runs its steps before the request is forwarded, and edits the response.

use super::client::Client;
use super::local::LocalResponse;
use super::plan::Plan;
use super::request::serve;
use super::response::{Active, ResponseBody};
use crate::proxy::options::auth::{Visit, authenticate};
use crate::proxy::options::{Context, Negotiation, Refusal};
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE};
use http::request::Parts;
use http::{HeaderValue, Method, Response};
use model::gateway::Route;
use std::rc::Rc;

pub(super) async fn handle(
    mut context: Box<Context>,
    client: Rc<Client>,
    mut head: Parts,
    active: Active,
    planned: Result<Plan, LocalResponse>,
) -> Response<ResponseBody> {
    let requires_https = matches!(active.record.route(), Some(Route::Http(route)) if route.redirect);
    let https_port = requires_https.then_some(client.worker.shared.config.https_port);
    let planned = match (context.host_redirect(https_port), planned) {
        (Some(redirect), _) => Err(LocalResponse::Refused(redirect)),
        (None, Ok(plan)) => {
            admit(&mut context, &plan, &mut head, &active).await.map(|()| plan).map_err(LocalResponse::Refused)
        }
        (None, Err(local)) => Err(local),
    };
    let has_own_body = matches!(&planned, Err(LocalResponse::Refused(Refusal(it))) if it.body.is_some());
    let is_head = head.method == Method::HEAD;
    let negotiation = context.options.declared.compress.then(|| Negotiation::new(&head));

    let response = serve(client, head, active, planned).await;
    let (mut response, mut body) = response.into_parts();
    let is_own = body.is_own();
    if is_own && response.status.as_u16() >= 400 {
        // The route's `Cache-Control` is meant for the app's content.
        response.headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
        if let Some(page) = context.options.error_page(response.status).filter(|_| !has_own_body) {
            response.headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
            if is_head {
                response.headers.insert(CONTENT_LENGTH, page.len().into());
            } else {
                body.replace(page);
            }
        }
    }
    context.edit_response(&mut response.headers, is_own);
    if let Some(negotiation) = negotiation.filter(|_| !is_own) {
        body.compress(|size| negotiation.apply(&mut response, size));
    }
    Response::from_parts(response, body)
}

/// Runs the steps that decide whether a request is forwarded. They may edit its head, which is ready for the app.
async fn admit(context: &mut Context, plan: &Plan, head: &mut Parts, active: &Active) -> Result<(), Refusal> {
    context.check(active.upload.size())?;
    if let Some(max) = context.options.declared.max_body_bytes {
        active.upload.limit(max);
    }
    if !context.options.declared.auth.is_empty() {
        let mut visit = Visit { worker: &active.client.worker, target: &plan.target, head, context };
        Box::pin(authenticate(&mut visit)).await?;
    }
    Ok(())
}
