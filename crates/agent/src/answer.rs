//! Answers what members ask, each question over a connection of its own: orders and signs of life wait for none.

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

/// A member that asked takes the connection, and asks, in this time.
const ASKED_WITHIN: Duration = Duration::from_secs(5);
/// A member takes a short answer in this time, or is gone.
const TAKEN_WITHIN: Duration = Duration::from_secs(10);
/// So many questions are answered at once.
const QUESTIONS_MAX: usize = 64;

/// Answers questions. Clones share their bound.
#[derive(Clone)]
pub(crate) struct Answerer {
    identity: Identity,
    shelf: Shelf,
    docker: Docker,
    meter: Meter,
    data: Data,
    /// The agent's loop, which knows its instances.
    events: mpsc::UnboundedSender<Event>,
    turns: Arc<Semaphore>,
}

impl Answerer {
    /// Of these logs, these measurements, and what the loop behind `events` knows.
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

    /// Answers the question that the member at `server` has under this ticket. One more than can be answered at once is
    /// not taken up, which the member says to who asked.
    pub(crate) async fn answer(self, server: String, ticket: u64) {
        let Ok(_turn) = Arc::clone(&self.turns).try_acquire_owned() else {
            return tracing::warn!("a question is not answered: {QUESTIONS_MAX} are being answered already");
        };
        if let Err(error) = self.serve(&server, ticket).await {
            tracing::debug!(server, %error, "a question's connection ended early");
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
        // Where the loop has ended the agent is about to.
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
