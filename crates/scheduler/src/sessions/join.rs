//! Agent admission.

use super::{AgentProcess, Attempt, Effect, LinkId, LogRequest, LogRequestId, LogResult, Phase, Session, Sessions};
use cluster::liveness::Heartbeat;
use cluster::liveness::claims::ClaimVerdict;
use cluster::{ClusterId, Command, Node, NodeDescription, State, Timestamp};
use model::protocol::{FromAgent, PROTOCOL, ToAgent};

impl Sessions {
    /// Handles an agent's hello.
    pub(super) fn hello(&mut self, link: LinkId, hello: FromAgent, state: &State, clock: Timestamp) {
        let FromAgent::Hello { protocol: spoken, cluster: served, node, life, accepted, relay, opens } = hello else {
            return;
        };
        let Some(session) = self.links.get_mut(&link) else { return };
        if session.protocol != PROTOCOL || spoken != PROTOCOL {
            let reason = format!(
                "the agent uses protocol version {spoken}, but this server uses {PROTOCOL}: run the same \
                         version on both"
            );
            return self.close_session(link, Some(ToAgent::Refused { reason }));
        }
        if !self.leading {
            if let Some(to) = self.leader.filter(|_| relay) {
                session.phase = Phase::Relayed;
                // Clear `relay`, or two servers that each take the other for the leader would relay in a loop.
                session.relay = Some((
                    to,
                    FromAgent::Hello { protocol: spoken, cluster: served, node, life, accepted, relay: false, opens },
                ));
                return self.effects.push(Effect::Wake(link));
            }
            return self.close_session(link, Some(self.redirect()));
        }
        let founded = state.cluster();
        if founded == ClusterId::default() {
            return self.close_session(link, Some(ToAgent::Elsewhere { leader: None }));
        }
        let unknown = served.filter(|it| *it != founded).map(|served| {
            format!(
                "the agent's data directory belongs to cluster {served}, but this is cluster {founded}: to move the \
                 agent here, give it an empty data directory (the other cluster's containers are left untouched)"
            )
        });
        if let Some(reason) = unknown.or_else(|| node.validation_error()) {
            return self.close_session(link, Some(ToAgent::Refused { reason }));
        }
        let life = AgentProcess { identity: node.agent, nonce: life };
        if let Some(farewell) = self.check_identity(life, &node, accepted, state, clock) {
            return self.close_session(link, Some(farewell));
        }
        if let Some(session) = self.links.get_mut(&link) {
            session.process = life;
            session.supports_queries = opens;
            let sign = session.heartbeat(clock);
            self.record_joining_heartbeat(&node, state, sign);
        }
        set_joining(self, link, node);
        self.join(link, state);
    }

    /// Returns a rejection or redirect if the agent's identity is in conflict. If two processes share an identity, the
    /// other's session is closed too.
    fn check_identity(
        &mut self,
        life: AgentProcess,
        node: &NodeDescription,
        accepted: bool,
        state: &State,
        clock: Timestamp,
    ) -> Option<ToAgent> {
        if life.nonce == 0 {
            return None;
        }
        // Include lost nodes: both processes are rejected for long enough that the node is marked lost.
        let is_it = |it: &Node| it.description.agent == node.agent;
        let fresh = !accepted && state.nodes().any(|it| is_it(it));
        let from = format!("{} ({})", node.id, node.address);
        match self.claims.claim(life.identity, life.nonce, &from, fresh, clock) {
            ClaimVerdict::Accept => None,
            ClaimVerdict::Wait { .. } => {
                // Whichever process this is, the node is alive.
                self.record_joining_heartbeat(node, state, clock.into());
                Some(ToAgent::Elsewhere { leader: None })
            }
            ClaimVerdict::Copied { reason, others } => {
                let is_other =
                    |it: &Session| it.process.identity == life.identity && others.contains(&it.process.nonce);
                let links: Vec<LinkId> = self.links.iter().filter(|it| is_other(it.1)).map(|it| *it.0).collect();
                for link in links {
                    self.close_session(link, Some(ToAgent::Refused { reason: reason.clone() }));
                }
                Some(ToAgent::Refused { reason })
            }
        }
    }

    /// Records a heartbeat from an agent that is not admitted yet, if it owns a known node.
    pub(super) fn record_joining_heartbeat(&mut self, node: &NodeDescription, state: &State, sign: Heartbeat) {
        let is_it = |it: &Node| it.description.agent == node.agent;
        // The node may still be registered under another name.
        let known = state.node(&node.id).filter(|it| is_it(it)).or_else(|| state.nodes().find(|it| is_it(it)));
        if let Some(known) = known {
            self.heard.insert(known.id().clone(), sign);
        }
    }

    /// Starts admission. A node that is already registered unchanged needs no log entry, only a linearizable read that
    /// confirms leadership and an up-to-date state.
    pub(super) fn join(&mut self, link: LinkId, state: &State) {
        let Some(Phase::Joining { node, .. }) = self.links.get(&link).map(|it| &it.phase) else { return };
        let question = if is_known(node, state) {
            self.next_request += 1;
            let question = self.next_request;
            self.requests.insert(question, LogRequest::Known { link });
            self.effects.push(Effect::Read { question });
            question
        } else {
            let node = node.clone();
            self.submit(LogRequest::Registered { link }, node.id.clone(), Command::Register { node })
        };
        if let Some(Phase::Joining { attempt, .. }) = self.links.get_mut(&link).map(|it| &mut it.phase) {
            *attempt = Attempt::InFlight(question);
        }
    }

    pub(super) fn on_join_result(
        &mut self,
        link: LinkId,
        question: LogRequestId,
        response: LogResult,
        registered: bool,
        state: &State,
        clock: Timestamp,
    ) {
        let Some(session) = self.links.get_mut(&link) else { return };
        let Phase::Joining { node, attempt } = &mut session.phase else { return };
        if *attempt != Attempt::InFlight(question) {
            return;
        }
        match response {
            LogResult::Done if registered || is_known(node, state) => {
                let id = node.id.clone();
                let stops_unannounced = NodeDescription::stops_unannounced(&node.versions);
                session.welcome = Some(ToAgent::Welcome {
                    cluster: state.cluster(),
                    node: id.clone(),
                    alive_every_ms: self.pace.alive_every_ms,
                    pace: Some(self.pace),
                    gaps: state.gaps().to_vec(),
                    direct: !session.relayed,
                });
                session.news.all = true;
                session.needs_cluster_info = true;
                session.phase = Phase::Open { node: id.clone() };
                let sign = session.heartbeat(clock);
                let seat = self.nodes.entry(id.clone()).or_default();
                seat.stops_unannounced = stops_unannounced;
                let old = seat.link.replace(link);
                self.heard.insert(id, sign);
                if let Some(old) = old {
                    self.close_session(old, None);
                }
                self.effects.push(Effect::Wake(link));
            }
            // The node was marked lost in the meantime.
            LogResult::Done => self.join(link, state),
            LogResult::RetryLater => *attempt = Attempt::retry(clock),
            LogResult::Rejected { reason } => self.close_session(link, Some(ToAgent::Refused { reason })),
            LogResult::Unavailable => self.close_session(link, Some(ToAgent::Elsewhere { leader: None })),
        }
    }
}

fn set_joining(sessions: &mut Sessions, link: LinkId, node: NodeDescription) {
    if let Some(session) = sessions.links.get_mut(&link) {
        session.phase = Phase::Joining { node, attempt: Attempt::RetryAt(Timestamp::default()) };
    }
}

fn is_known(node: &NodeDescription, state: &State) -> bool {
    state.node(&node.id).is_some_and(|it| !it.is_lost() && *it.description == *node)
}
