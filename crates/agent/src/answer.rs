//! Serves queries from servers. Each uses its own connection, so it cannot delay assignments or heartbeats.

use crate::data::Data;
use crate::docker::Docker;
use crate::driver::Event;
use crate::exec;
use crate::logs::{self, Shelf};
use crate::stats::Meter;
use identity::{Identity, Stream};
use link::{Error, Greeting, Link};
use model::protocol::{
    DataAnswer, DataQuery, ImageAnswer, ImageQuery, OrphanAnswer, Question, StatsAnswer, StatsQuery,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::timeout;

/// Timeout for connecting to the server and receiving its query.
const ASKED_WITHIN: Duration = Duration::from_secs(5);
/// Timeout for sending one short response.
const TAKEN_WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of concurrent queries.
const QUESTIONS_MAX: usize = 64;

/// Serves queries. Clones share the concurrency limit.
#[derive(Clone)]
pub(crate) struct Answerer {
    identity: Identity,
    shelf: Shelf,
    docker: Docker,
    meter: Meter,
    data: Data,
    /// The agent's event loop, which tracks the instances.
    events: mpsc::UnboundedSender<Event>,
    turns: Arc<Semaphore>,
}

impl Answerer {
    pub(crate) fn new(
        identity: Identity,
        shelf: Shelf,
        docker: Docker,
        meter: Meter,
        data: Data,
        events: mpsc::UnboundedSender<Event>,
    ) -> Self {
        Self { identity, shelf, docker, meter, data, events, turns: Arc::new(Semaphore::new(QUESTIONS_MAX)) }
    }

    /// Serves the query that `server` holds under `ticket`. Queries over the limit are dropped, which the server
    /// reports to its caller.
    pub(crate) async fn answer(self, server: String, ticket: u64) {
        let Ok(_turn) = Arc::clone(&self.turns).try_acquire_owned() else {
            return tracing::warn!("dropping a query: {QUESTIONS_MAX} are already in progress");
        };
        if let Err(error) = self.serve(&server, ticket).await {
            tracing::debug!(server, %error, "query connection closed early");
        }
    }

    async fn serve(&self, server: &str, ticket: u64) -> Result<(), Error> {
        let asked = async {
            let mut link = Link::new(self.identity.connect(server, None).await?);
            link.send(&Greeting::<()>::Stream { ticket, relay: true, passed_on: None }).await?;
            let question: Question = link.receive().await?;
            Ok::<_, Error>((link, question))
        };
        let (link, question) = timeout(ASKED_WITHIN, asked).await.map_err(|_| Error::TooSlow)??;
        match question {
            Question::Logs(query) => logs::answer(&self.shelf, &self.docker, query, link).await,
            Question::Stats(query) => self.tell_use(&query, link).await,
            Question::Image(query) => self.tell_image(&query, link).await,
            Question::Orphans => self.tell_orphans(link).await,
            Question::Data(query) => self.tell_data(query, link).await,
            Question::Exec(query) => exec::serve(&self.docker, query, link).await,
        }
    }

    async fn tell_image(&self, query: &ImageQuery, mut link: Link<Stream>) -> Result<(), Error> {
        let answer =
            Some(self.docker.resolve(&query.name, query.login.as_ref()).await).filter(|it| *it != ImageAnswer::End);
        for answer in answer.iter().chain([&ImageAnswer::End]) {
            timeout(TAKEN_WITHIN, link.send(answer)).await.map_err(|_| Error::TooSlow)??;
        }
        Ok(())
    }

    async fn tell_data(&self, query: DataQuery, mut link: Link<Stream>) -> Result<(), Error> {
        let answers = self.data.answer(&self.docker, query).await;
        let answers = answers.unwrap_or_else(|reason| vec![DataAnswer::Failed { reason }]);
        for answer in answers.iter().chain([&DataAnswer::End]) {
            timeout(TAKEN_WITHIN, link.send(answer)).await.map_err(|_| Error::TooSlow)??;
        }
        Ok(())
    }

    async fn tell_orphans(&self, mut link: Link<Stream>) -> Result<(), Error> {
        let (answer, answered) = oneshot::channel();
        // If the event loop has exited, the agent is shutting down.
        let _ = self.events.send(Event::Remembers(answer));
        for it in answered.await.unwrap_or_default() {
            let answer = OrphanAnswer::Remembered(Box::new(it));
            timeout(TAKEN_WITHIN, link.send(&answer)).await.map_err(|_| Error::TooSlow)??;
        }
        timeout(TAKEN_WITHIN, link.send(&OrphanAnswer::End)).await.map_err(|_| Error::TooSlow)?
    }

    async fn tell_use(&self, query: &StatsQuery, mut link: Link<Stream>) -> Result<(), Error> {
        for some in self.meter.answer(query) {
            timeout(TAKEN_WITHIN, link.send(&StatsAnswer::Used(some))).await.map_err(|_| Error::TooSlow)??;
        }
        timeout(TAKEN_WITHIN, link.send(&StatsAnswer::End)).await.map_err(|_| Error::TooSlow)?
    }
}
