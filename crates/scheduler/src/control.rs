//! The control plane of one member: what the REST surface may ask, and the leader's office.
//!
//! The office is the shell around [`Leader`]: while this member leads, it feeds events, signs of life and time to the
//! pure core and proposes what that asks for. It also tells the agents' sessions which of them have news.

use crate::hub::Hub;
use crate::leader::{Ask, Beginning, Leader};
use crate::machine::Machine;
use crate::member::{Refused, Status};
use crate::replica::{self, Handle, Next};
use crate::sessions;
use crate::state_machine::payload;
use async_trait::async_trait;
use cluster::{
    AppSpec, Applied, Clear, ClusterId, Command, Event, Member, Moment, NodeId, Outcome, PathId, Principal, Rejected,
    Sealed, Settings, State, Timestamp,
};
use control::sum_of;
use control::{
    Channel, ControlPlane, Conversation, EventItem, Freshness, Happened, Held, Leadership, MemberState, SubmitError,
};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use identity::{Identity, Invited};
use link::Greeting;
use model::protocol::{
    DataAnswer, DataQuery, ExecQuery, FromExec, ImageAnswer, ImageQuery, LogAnswer, LogQuery, OrphanAnswer, Question,
    StatsAnswer, StatsQuery,
};
use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounter, IntGauge, Opts, Registry};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::{mpsc, oneshot};

/// How often the leader judges its nodes and looks at its timers.
const TICK: Duration = Duration::from_millis(100);

/// So much of what a command inside of a container is told may wait for the way to its agent.
const WORDS_WAITING_MAX: usize = 16;

/// How often a member that does not lead looks at those who dialled and said nothing.
const LOOK_ROUND: Duration = Duration::from_secs(1);

/// An agent that was asked something says something in this time, or is hung up on.
const ANSWERS_WITHIN: Duration = Duration::from_secs(15);

/// A member that is offered leadership and does not take it in this time is not there.
const HAND_OVER_MAX: Duration = Duration::from_secs(3);

/// A cluster that was just founded has said who its members are in this time.
const FOUNDED_WITHIN: Duration = Duration::from_secs(5);

/// A disk that takes longer to say how full it is, hangs.
const DISK_ANSWERS_WITHIN: Duration = Duration::from_secs(1);

/// A handle to one member's control plane. A clone is the same one.
#[derive(Clone)]
pub struct Control {
    inner: Arc<Inner>,
}

struct Inner {
    replica: Handle<State>,
    id: u64,
    /// Where this member's log is.
    data_dir: PathBuf,
    beginning: Beginning,
    /// The members that it knew when it started, itself among them.
    known: BTreeMap<u64, Member>,
    /// The agents' sessions.
    hub: Hub,
    /// The silent nodes that this member does not give up, while it leads.
    held: Mutex<Option<Held>>,
    metrics: Metrics,
}

/// Why an office closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
    /// Another member leads, or nobody.
    Deposed,
    /// The replica has stopped.
    Stopped,
}

impl Control {
    /// A control plane on a running replica; its office opens as soon as the replica leads.
    /// A node whose agent is silent for `loss_after_ms` is given up. The log is in `data_dir`.
    pub fn new(
        replica: Handle<State>,
        (beginning, data_dir): (Beginning, PathBuf),
        known: BTreeMap<u64, Member>,
        loss_after_ms: u64,
        identity: Identity,
        registry: &Registry,
    ) -> Self {
        let hub = Hub::new(
            replica.clone(),
            sessions::Config { members: links(&known), authorities: identity.believes(), loss_after_ms },
            identity,
        );
        let id = beginning.id;
        let (held, metrics) = (Mutex::default(), Metrics::new(registry));
        let inner = Inner { replica, id, data_dir, beginning, known, hub, held, metrics };
        Self { inner: Arc::new(inner) }
    }

    /// Serves as the leader's office whenever this member leads; until the replica stops. A leader that was deposed
    /// without its knowledge steps down after at most `step_down`. Until `upgrade_deadline`, nodes that were registered by a
    /// release without certificates are not marked lost before their agents have connected.
    pub async fn run(self, settings: Settings, tick: Duration, step_down: Duration, upgrade_deadline: Option<Instant>) {
        let mut seen = self.inner.replica.watch();
        loop {
            let status = seen.borrow_and_update().status;
            self.hub().know(links(&self.members()));
            if status.leading {
                tracing::info!("this member leads");
                self.hub().sessions(|it| it.take_office(self.hub().clock()));
                // Releases with certificates record the servers in the state right after the first election.
                let is_upgrade = self.local().members().is_empty() && self.local().n_nodes() > 0;
                let grace =
                    upgrade_deadline.filter(|_| is_upgrade).map(|it| it.saturating_duration_since(Instant::now()));
                if self.lead(&settings, tick, step_down.max(grace.unwrap_or_default())).await == Left::Stopped {
                    return self.hub().sessions(sessions::Sessions::close);
                }
                self.hold(Vec::new());
                tracing::info!("this member does not lead any more");
            } else {
                self.hub().sessions(|it| it.follow(status.leader));
                let changed = seen.wait_for(|it| it.status != status);
                match tokio::time::timeout(LOOK_ROUND, changed).await {
                    Ok(Err(_)) => return self.hub().sessions(sessions::Sessions::close),
                    Ok(Ok(_)) => {}
                    Err(_) => {
                        self.announce();
                        self.compare();
                        // Who dials and says nothing is hung up on here as there.
                        self.hub().sessions(|it| it.tick(&self.local(), self.hub().clock()));
                    }
                }
            }
        }
    }

    /// Says by what sum this member knows the state that is to be compared, if there is one.
    fn compare(&self) {
        // What one says who reads less than he could is compared with what older programs say, who may write a state otherwise.
        if self.inner.beginning.holds_formats {
            return;
        }
        let Some((index, state)) = self.inner.replica.take_compared() else { return };
        let (control, member) = (self.clone(), self.inner.id);
        tokio::spawn(async move {
            let sum = tokio::task::spawn_blocking(move || sum_of(State::save(&state))).await;
            let Ok(sum) = sum else { return };
            // The next comparison comes soon.
            let _ = control.submit(Principal::Member(member), Command::Compared { member, index, sum }).await;
        });
    }

    /// Tells the others which formats this program reads, unless they know it.
    fn announce(&self) {
        let Some(command) = self.local().announcement(self.inner.id, self.inner.beginning.holds_formats) else {
            return;
        };
        let control = self.clone();
        tokio::spawn(async move {
            // It is said again where it is not heard.
            let _ = control.submit(Principal::Member(control.inner.id), command).await;
        });
    }

    /// The agents' sessions, and who waits for them.
    pub fn hub(&self) -> &Hub {
        &self.inner.hub
    }

    /// The state as this member has it.
    pub fn local(&self) -> Arc<State> {
        self.inner.replica.local()
    }

    /// All members, as the state has them; before it has any, those that this one knew when it started.
    pub fn members(&self) -> BTreeMap<u64, Member> {
        let state = self.local();
        if state.members().is_empty() {
            return self.inner.known.clone();
        }
        state.members().iter().map(|(id, it)| (*id, it.clone())).collect()
    }

    /// Takes in what a member says of itself, where the others do not know it: that it comes, or is reached elsewhere.
    pub async fn enroll(&self, id: u64, member: Member) {
        let state = self.local();
        // The founders say first who they are.
        if state.members().is_empty() || state.members().get(&id) == Some(&member) {
            return;
        }
        let command = Command::AddMembers { members: BTreeMap::from([(id, member)]) };
        match self.submit(Principal::Member(self.inner.id), command).await {
            Ok(_) | Err(SubmitError::Rejected(Rejected::Nothing)) => {}
            // It comes again.
            Err(error) => tracing::warn!(member = id, %error, "what a member says of itself is not taken in"),
        }
    }

    /// Decides on somebody who is invited, as [`identity::registry::answer`] asks: says under which number he becomes a
    /// member, or since which entry an agent is taken in anew whose node is named.
    ///
    /// # Errors
    /// Why he does not, for people.
    pub async fn admit(&self, invited: Invited) -> Result<u64, String> {
        match invited {
            Invited::Member(named) => self.admit_member(named).await,
            Invited::Agent(None) => Ok(0),
            Invited::Agent(Some(agent)) => {
                match self.submit(Principal::Member(self.inner.id), Command::Revoke { agent }).await {
                    Ok(applied) => Ok(applied.index),
                    // Nothing was revoked before all members can.
                    Err(SubmitError::Rejected(Rejected::NotYet)) => Ok(0),
                    Err(error) => Err(format!("what the agent had before cannot be revoked: {error}")),
                }
            }
        }
    }

    /// The next number, or the one that is named, if nobody was that.
    async fn admit_member(&self, named: Option<u64>) -> Result<u64, String> {
        if let Some(member) = named {
            let state = self.local();
            let has_come = state.members().get(&member).is_some_and(|it| it.disk != 0);
            return match (state.is_former_member(member), has_come) {
                (true, _) => Err(Rejected::FormerMember { member }.to_string()),
                (_, true) => Err(Rejected::LostDisk { member }.to_string()),
                _ => Ok(member),
            };
        }
        let mut watch = self.inner.replica.watch();
        let next = watch.wait_for(|it| it.view.next_member().is_some());
        let _ = tokio::time::timeout(FOUNDED_WITHIN, next).await;
        while let Some(member) = self.view(Freshness::Linearizable).await.map_err(|it| it.to_string())?.next_member() {
            match self.submit(Principal::Member(self.inner.id), Command::InviteMember { member }).await {
                Ok(_) => return Ok(member),
                // Another one was faster.
                Err(SubmitError::Rejected(Rejected::Nothing)) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
        Err("the cluster has no leader yet that could give a number: name the member, by `invite member --id`"
            .to_owned())
    }

    /// Waits for the members of a cluster that has just begun to say what they read.
    async fn rises_to(&self, level: u32) -> Result<(), Rejected> {
        let mut watch = self.inner.replica.watch();
        let all_said =
            |it: &State| it.level() >= level || (it.is_announced() && it.rise(it.members().keys().copied()).is_none());
        let _ = tokio::time::timeout(FOUNDED_WITHIN, watch.wait_for(|it| all_said(&it.view))).await;
        if self.local().level() < level { Err(Rejected::NotYet) } else { Ok(()) }
    }

    /// Refuses to remove a member without which the others could not go on.
    fn check_majority(&self, member: u64) -> Result<(), Rejected> {
        if self.local().members().keys().eq([&member]) {
            return Err(Rejected::LastMember);
        }
        let group = self.inner.replica.watch().borrow().group.clone();
        if group.can_spare(member) {
            return Ok(());
        }
        let silent: Vec<String> = group.silent.iter().map(|it| format!("member {it}")).collect();
        Err(Rejected::NoMajority { member, silent: silent.join(", ") })
    }

    fn of_member<T>(&self, id: u64, get: impl Fn(&Member) -> T) -> Option<T> {
        self.local().members().get(&id).or_else(|| self.inner.known.get(&id)).map(get)
    }

    /// The replica underneath.
    pub fn replica(&self) -> &Handle<State> {
        &self.inner.replica
    }

    /// One term of office.
    async fn lead(&self, settings: &Settings, tick: Duration, step_down: Duration) -> Left {
        let mut watch = self.inner.replica.watch();
        let (Status { term, before, .. }, applied, view) = {
            let seen = watch.borrow_and_update();
            (seen.status, seen.applied, Arc::clone(&seen.view))
        };
        let mut events = self.inner.replica.events(Some(applied));
        let (clock, step_down_ms) = (self.hub().clock(), step_down.as_millis() as u64);
        let now = (clock, self.moment());
        let mut leader = Leader::new(&view, self.inner.beginning.clone(), settings.clone(), step_down_ms, now);
        if let Some((link, ticks)) =
            before.and_then(|(id, ticks)| Some((self.of_member(id, |it| it.link.clone())?, ticks)))
        {
            leader.suspect(&view, &link, ticks * tick.as_millis() as u64, clock);
        }
        let (answered, mut answers) = mpsc::unbounded_channel();
        let mut tick = tokio::time::interval(TICK);
        self.announce();
        loop {
            let mut ticked = false;
            tokio::select! {
                next = events.next() => match next {
                    Next::Events(happened) => self.note(&mut leader, &mut watch, &happened).await,
                    Next::Gap(through) => {
                        let _ = watch.wait_for(|it| it.applied >= through).await;
                        leader.note_gap(&watch.borrow().view);
                        self.hub().sessions(sessions::Sessions::note_gap);
                    }
                    Next::End => return Left::Stopped,
                },
                Some(ask) = answers.recv() => leader.answered(&ask, self.moment()),
                _ = tick.tick() => ticked = true,
            }
            let (status, view) = {
                let seen = watch.borrow();
                (seen.status, Arc::clone(&seen.view))
            };
            if !status.leading || status.term != term {
                return Left::Deposed;
            }
            if ticked {
                let clock = self.hub().clock();
                self.hub().know(links(&self.members()));
                let heard = self.hub().sessions(|it| {
                    it.tick(&view, clock);
                    it.heard()
                });
                for (node, at) in heard {
                    leader.hear(node, at);
                }
                leader.note_own_lapses(watch.borrow().n_lapses);
                self.propose(leader.tick(&view, clock, self.moment()), &answered);
                self.hold(leader.held(&view));
                self.compare();
            }
            if leader.is_due(&view, self.moment()) {
                let began = Instant::now();
                // Placing thousands of instances takes a while; the other tasks of this thread shall not wait for it.
                // It costs two changes of thread, as much as planning for one app.
                let ask = if leader.has_much_to_plan() {
                    tokio::task::block_in_place(|| leader.plan(&view, self.moment()))
                } else {
                    leader.plan(&view, self.moment())
                };
                self.inner.metrics.plan.observe(began.elapsed().as_secs_f64());
                self.propose(ask, &answered);
            }
        }
    }

    /// Takes note of the nodes that are silent and not given up.
    fn hold(&self, silent: Vec<NodeId>) {
        self.inner.metrics.breaker.set((!silent.is_empty()).into());
        let mut held = self.inner.held.lock().unwrap_or_else(PoisonError::into_inner);
        let since = held.as_ref().map_or_else(|| self.now(), |it| it.since);
        *held = (!silent.is_empty()).then_some(Held { silent, since });
    }

    async fn note(
        &self,
        leader: &mut Leader,
        watch: &mut tokio::sync::watch::Receiver<replica::Seen<Arc<State>>>,
        happened: &[(u64, Arc<Happened>)],
    ) {
        let Some((through, _)) = happened.last() else { return };
        // Events are told before the state that has them is shown.
        let _ = watch.wait_for(|it| it.applied >= *through).await;
        let view = Arc::clone(&watch.borrow().view);
        let events = || happened.iter().flat_map(|(_, it)| &it.events);
        leader.note(&view, events());
        events().for_each(|it| self.inner.metrics.count(it));
        self.hub().sessions(|it| events().for_each(|event| it.note(&view, event)));
    }

    /// Proposes what the leader asks for, without waiting.
    fn propose(&self, asks: impl IntoIterator<Item = Ask>, answered: &mpsc::UnboundedSender<Ask>) {
        for ask in asks {
            let (control, answered) = (self.clone(), answered.clone());
            tokio::spawn(async move {
                if let Ask::Lose(node) = &ask {
                    tracing::warn!(%node, "node lost: its agent was not heard of");
                }
                if let Err(error) = control.submit(Principal::Leader, ask.command()).await {
                    tracing::debug!(%error, "the leader's own command was not taken");
                }
                // The term may have ended meanwhile.
                let _ = answered.send(ask);
            });
        }
    }
}

#[async_trait]
impl ControlPlane for Control {
    async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError> {
        if command.level() > self.local().level() {
            self.rises_to(command.level()).await?;
        }
        if let Command::RemoveMember { member } = &command {
            self.check_majority(*member)?;
        }
        let payload = payload(&principal, &command);
        match self.inner.replica.submit(payload).await {
            Ok(answer) => Ok(answer.reply?),
            Err(error) => Err(self.explain(error)),
        }
    }

    async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError> {
        match freshness {
            Freshness::Local => Ok(self.inner.replica.local()),
            Freshness::Linearizable => self.inner.replica.read().await.map_err(|it| self.explain(it)),
        }
    }

    fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem> {
        let events = self.inner.replica.events(after);
        let items = stream::unfold(Some((events, after.is_some())), |reading| async move {
            let (mut events, may_miss) = reading?;
            let items = items(events.next().await, may_miss)?;
            // Who lagged has to come back; the stream must not go on as if nothing were missing.
            let goes_on = !matches!(items[..], [EventItem::Lagged]);
            Some((stream::iter(items), goes_on.then_some((events, false))))
        });
        let mut watch = self.inner.replica.watch();
        let stopped_leading = async move {
            // Who does not lead now may be about to; only the end of an office ends the stream.
            let _ = watch.wait_for(|it| it.status.leading).await;
            let _ = watch.wait_for(|it| !it.status.leading).await;
        };
        items.flatten().take_until(Box::pin(stopped_leading)).boxed()
    }

    fn answering(&self) -> Vec<NodeId> {
        self.hub().sessions(|it| it.answering().cloned().collect())
    }

    fn logs(&self, node: &NodeId, query: LogQuery) -> BoxStream<'static, LogAnswer> {
        self.ask(node, Question::Logs(query))
    }

    fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsAnswer> {
        self.ask(node, Question::Stats(query))
    }

    fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageAnswer> {
        let login = self.hub().vault().login_for(spec, &self.local());
        self.ask(node, Question::Image(ImageQuery { name: name.to_owned(), login }))
    }

    fn remembered(&self, node: &NodeId) -> BoxStream<'static, OrphanAnswer> {
        self.ask(node, Question::Orphans)
    }

    fn data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataAnswer> {
        self.ask(node, Question::Data(query))
    }

    fn seal(&self, path: &PathId, value: &Clear) -> Result<Sealed, String> {
        self.hub().vault().seal(path, value)
    }

    async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<Conversation, String> {
        let (mut sender, receiver) = self.hub().ask(node, &Question::Exec(query)).await?.split();
        let (say, mut said) = mpsc::channel(WORDS_WAITING_MAX);
        // When nobody listens any more the connection ends, also while the agent takes nothing.
        let (listens, mut left) = oneshot::channel::<()>();
        tokio::spawn(async move {
            let pass_on = async {
                while let Some(word) = said.recv().await {
                    if sender.send(&word).await.is_err() {
                        return;
                    }
                }
            };
            tokio::select! {
                () = pass_on => {}
                _ = &mut left => {}
            }
        });
        // An agent that is there says so now and then.
        let answers = stream::unfold((receiver, listens), |(mut receiver, listens)| async move {
            let answer = tokio::time::timeout(ANSWERS_WITHIN, receiver.receive::<FromExec>()).await;
            Some((answer.ok()?.ok()?, (receiver, listens)))
        });
        Ok(Conversation { say, hear: answers.boxed() })
    }

    fn held(&self) -> Option<Held> {
        self.inner.held.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn leadership(&self) -> Leadership {
        let status = self.inner.replica.status();
        let http = |id: u64| self.of_member(id, |it| it.http.clone()).filter(|it| !it.is_empty());
        Leadership {
            leading: status.leading,
            leader_http: status.leader.and_then(http),
            this_http: http(self.inner.id).unwrap_or_default(),
        }
    }

    async fn reach(&self, member: &str) -> io::Result<Box<dyn Channel>> {
        let id = self.members().into_iter().find(|(_, it)| it.http == member).map(|(id, _)| id);
        let id =
            id.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("there is no member at {member}")))?;
        match self.hub().greet(id, &Greeting::Http).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(link::Error::Io(error)) => Err(error),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    fn others(&self) -> Vec<String> {
        let others = self.members().into_iter().filter(|(id, it)| *id != self.inner.id && !it.http.is_empty());
        others.map(|(_, it)| it.http).collect()
    }

    async fn member(&self) -> MemberState {
        let dir = self.inner.data_dir.clone();
        // A disk that hangs is not waited for.
        let room = tokio::time::timeout(DISK_ANSWERS_WITHIN, tokio::task::spawn_blocking(move || room(&dir))).await;
        let seen = self.inner.replica.watch();
        let (status, applied) = (seen.borrow().status, seen.borrow().applied);
        MemberState {
            id: self.inner.id,
            votes: seen.borrow().group.voters.contains(&self.inner.id),
            term: status.term,
            applied,
            clock_ahead_ms: self.inner.replica.clock_ahead_ms(),
            data_dir: self.inner.data_dir.display().to_string(),
            disk: room.ok().and_then(|it| it.ok()?),
            is_full: self.inner.replica.is_full(),
        }
    }

    async fn abdicate(&self) -> Result<(), SubmitError> {
        if self.members().len() < 2 {
            let why = "this is the only member, and there is nobody to hand leadership over to".to_owned();
            return Err(SubmitError::Unavailable { why });
        }
        let mut watch = self.inner.replica.watch();
        if !watch.borrow().status.leading {
            return Err(SubmitError::NotLeader { leader: self.leadership().leader_http });
        }
        self.inner.replica.step_down();
        let left = tokio::time::timeout(HAND_OVER_MAX, watch.wait_for(|it| !it.status.leading)).await;
        match left {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(SubmitError::Unavailable { why: "this member has stopped".to_owned() }),
            Err(_) => {
                let why = format!(
                    "no other member took leadership over in {} s, and this one goes on leading: see whether the \
                     others run and are reached",
                    HAND_OVER_MAX.as_secs()
                );
                Err(SubmitError::Unavailable { why })
            }
        }
    }

    fn now(&self) -> Timestamp {
        SystemTime::now().into()
    }

    fn moment(&self) -> Moment {
        self.inner.replica.moment()
    }
}

/// What an agent answers to a question, piece by piece.
trait Answer: DeserializeOwned + Send + 'static {
    /// Nothing follows.
    fn is_end(&self) -> bool;

    /// It cannot be answered, for this reason.
    fn failed(reason: String) -> Self;

    /// What is said where the agent hung up before the end, if anything.
    fn cut() -> Option<Self>;
}

impl Answer for LogAnswer {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    /// Who follows comes back, behind what was told.
    fn cut() -> Option<Self> {
        None
    }
}

impl Answer for ImageAnswer {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent hung up: one of an earlier version asks no registry".to_owned()))
    }
}

impl Answer for OrphanAnswer {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent hung up: one of an earlier version does not tell what orphans are".to_owned()))
    }
}

impl Answer for DataAnswer {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent hung up: one of an earlier version keeps no snapshots of data".to_owned()))
    }
}

impl Answer for StatsAnswer {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        let reason = "its agent hung up before it had told all; one of an earlier version does not measure";
        Some(Self::failed(reason.to_owned()))
    }
}

/// What is free on the disk of a directory, for others than root too, and how much there is, bytes.
fn room(dir: &Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some((disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))
}

impl Control {
    /// Asks a node's agent something; its answers until their end.
    fn ask<A: Answer>(&self, node: &NodeId, question: Question) -> BoxStream<'static, A> {
        let (hub, node) = (self.hub().clone(), node.clone());
        let answers = async move {
            let link = match hub.ask(&node, &question).await {
                Ok(link) => link,
                Err(reason) => return stream::iter([A::failed(reason)]).boxed(),
            };
            let answers = stream::unfold(Some(link), |link| async move {
                let mut link = link?;
                let reason = match tokio::time::timeout(ANSWERS_WITHIN, link.receive::<A>()).await {
                    Ok(Ok(answer)) => return (!answer.is_end()).then_some((answer, Some(link))),
                    Ok(Err(link::Error::Closed)) => return Some((A::cut()?, None)),
                    Ok(Err(error)) => error.to_string(),
                    Err(_) => format!("it said nothing for {} s", ANSWERS_WITHIN.as_secs()),
                };
                Some((A::failed(reason), None))
            });
            answers.boxed()
        };
        stream::once(answers).flatten().boxed()
    }

    /// The machine of this member, as others reach it.
    fn host(&self) -> &str {
        let http = &self.inner.beginning.member.http;
        http.rsplit_once(':').map_or(http, |(host, _)| host)
    }

    fn explain(&self, error: replica::SubmitError) -> SubmitError {
        match error {
            replica::SubmitError::Refused(Refused::NoLeader) => {
                SubmitError::NotLeader { leader: self.leadership().leader_http }
            }
            replica::SubmitError::Refused(Refused::DiskFull) => {
                let (id, dir) = (self.inner.id, self.inner.data_dir.display());
                let why = format!("the disk of member {id} is full: make room for {dir} on {}", self.host());
                SubmitError::Unavailable { why }
            }
            replica::SubmitError::Refused(Refused::Overloaded | Refused::TooLarge) => {
                SubmitError::Unavailable { why: error.to_string() }
            }
            replica::SubmitError::Refused(Refused::Unknown) | replica::SubmitError::Stopped => {
                SubmitError::Unknown { why: error.to_string() }
            }
        }
    }
}

/// What a reader is told next; `None` at the end. `may_miss` is whether it asked for a place in the log and was told
/// nothing yet: behind that, a gap is one that it made itself by being slow.
fn items(next: Next<Arc<Happened>>, may_miss: bool) -> Option<Vec<EventItem>> {
    match next {
        Next::Events(happened) => Some(happened.into_iter().map(|(_, it)| EventItem::Happened(it)).collect()),
        Next::Gap(through) if may_miss => Some(vec![EventItem::Gap { through }]),
        Next::Gap(_) => Some(vec![EventItem::Lagged]),
        Next::End => None,
    }
}

/// Where members are reached by agents and each other.
fn links(members: &BTreeMap<u64, Member>) -> BTreeMap<u64, String> {
    members.iter().map(|(id, it)| (*id, it.link.clone())).collect()
}

/// 48 bits that no other cluster has.
pub(crate) fn random_cluster() -> ClusterId {
    // The standard library seeds these from the system's random numbers.
    let random = RandomState::new().build_hasher().finish();
    ClusterId((random & 0xffff_ffff_ffff).max(1))
}

/// From a deployment that only scales down to one that waits for its deadline, seconds.
const DEPLOYMENT_BOUNDS: [f64; 11] = [1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 3600.0];

/// What the leader's office measures.
struct Metrics {
    deployments: HistogramVec,
    plan: Histogram,
    launches: IntCounter,
    stops: IntCounter,
    lost: IntCounter,
    breaker: IntGauge,
}

impl Metrics {
    fn new(registry: &Registry) -> Self {
        let buckets = prometheus::exponential_buckets(0.000_05, 4.0, 10).expect("constants in range");
        let options = HistogramOpts::new("ekiden_plan_seconds", "Time to plan: compare wanted with seen, and place.");
        let counter = |name: &str, help: &str| {
            let it = IntCounter::with_opts(Opts::new(name, help)).expect("the name is valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        let deployments = HistogramOpts::new(
            "ekiden_deployment_seconds",
            "Time that deployments took that ended while this member led, by their result.",
        );
        let it = Self {
            deployments: HistogramVec::new(deployments.buckets(DEPLOYMENT_BOUNDS.to_vec()), &["result"])
                .expect("the name is valid"),
            plan: Histogram::with_opts(options.buckets(buckets)).expect("the name is valid"),
            launches: counter("ekiden_launches_total", "Instances placed, while this member led."),
            stops: counter("ekiden_stops_total", "Instances told to end, while this member led."),
            lost: counter("ekiden_nodes_lost_total", "Nodes given up, while this member led."),
            breaker: IntGauge::new(
                "ekiden_breaker_open",
                "1 while so many nodes are silent at once that none is given up.",
            )
            .expect("the name is valid"),
        };
        registry.register(Box::new(it.plan.clone())).expect("registered once");
        registry.register(Box::new(it.deployments.clone())).expect("registered once");
        // What begins with the first of its kind does not show that one as an increase.
        for result in ["succeeded", "superseded", "rolled-back", "cancelled", "failed"] {
            it.deployments.with_label_values(&[result]);
        }
        registry.register(Box::new(it.breaker.clone())).expect("registered once");
        it
    }

    fn count(&self, event: &Event) {
        match event {
            Event::InstanceLaunched { .. } => self.launches.inc(),
            Event::InstanceStopping { .. } => self.stops.inc(),
            Event::NodeChanged { node } if node.is_lost() => self.lost.inc(),
            Event::DeploymentEnded { deployment } => {
                let result = deployment.outcome.as_ref().map_or("succeeded", result_of);
                let took_ms = deployment.ended_at.map_or(0, |it| it.since_ms(deployment.version));
                self.deployments.with_label_values(&[result]).observe(took_ms as f64 / 1000.0);
            }
            _ => {}
        }
    }
}

/// How a deployment ended, in a word.
const fn result_of(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Succeeded => "succeeded",
        Outcome::Superseded { .. } => "superseded",
        Outcome::RolledBack { .. } => "rolled-back",
        Outcome::Cancelled => "cancelled",
        Outcome::Failed { .. } => "failed",
    }
}

#[cfg(test)]
mod tests;
