//! Carries requests and responses over the network, and runs the producers' connections.

use model::BrokerId;
use wire::messages::fetch::FetchResponse;

use super::{Answer, Asked, Asker, CLIENTS, Event, Flight, Moment, Place, Question, Ticket, Traffic, World};
use crate::violation::{Violation, must};

/// The timeout of every request.
const TIMEOUT_MS: i64 = 2_000;

impl World {
    pub(super) fn delay_ms(&mut self, link: (Place, Place), traffic: Traffic) -> Option<i64> {
        let delay_ms = self
            .network
            .delay_ms(link, traffic, self.now_ms, &mut self.random)?;
        if delay_ms > TIMEOUT_MS {
            self.late_until_ms = self.late_until_ms.max(self.now_ms + delay_ms);
        }
        Some(delay_ms)
    }

    /// Sends a request on a connection of its own.
    pub(super) fn ask(&mut self, asker: Asker, to: BrokerId, flight: Flight, question: Question) {
        let delay_ms = self.delay_ms((asker.place(), to.0), Traffic::of(&question));
        self.send(asker, to, flight, question, delay_ms);
    }

    fn send(
        &mut self,
        asker: Asker,
        to: BrokerId,
        flight: Flight,
        question: Question,
        delay_ms: Option<i64>,
    ) {
        self.number += 1;
        let (ticket, traffic) = (self.number, Traffic::of(&question));
        match &question {
            Question::Produce { key, .. } => {
                self.tell(|| format!("{asker:?} sends {flight:?} for {key:?} to node {to}, {ticket}"))
            }
            Question::Quorum(_) | Question::Fetch(_) | Question::Beat(_) => {}
            _ => {
                self.tell(|| format!("{asker:?} asks node {to}, {ticket}, in {delay_ms:?} ms: {question:?}"))
            }
        }
        if let Question::Alter { id, epoch, proposals } = &question
            && let Some(late_ms) = delay_ms.filter(|delay_ms| *delay_ms > TIMEOUT_MS)
        {
            self.witness
                .late_proposals
                .add(self.now_ms + late_ms, (*id, *epoch), proposals);
        }
        self.asked.insert(
            ticket,
            Asked {
                asker,
                to,
                flight,
                traffic,
                is_on_its_way: false,
            },
        );
        self.deadlines.push_back((self.now_ms + TIMEOUT_MS, ticket));
        let Some((host, delay_ms)) = self.hosts.get(&to).zip(delay_ms) else {
            return;
        };
        match host.node.is_some() {
            true => self.post(
                delay_ms,
                Event::Question(to, host.life, ticket, Box::new(question)),
            ),
            false => {
                let is_refused = host.is_up && matches!(question, Question::Quorum(_));
                let answer = is_refused.then(|| Box::new(Answer::ConnectionRefused));
                self.post(delay_ms, Event::Answer(ticket, answer));
            }
        }
    }

    /// A node sends a response. Its file ranges are read now or at delivery, whenever the socket has room.
    pub(super) fn respond(&mut self, from: BrokerId, ticket: Ticket, mut answer: Answer) {
        if !matches!(
            answer,
            Answer::Quorum(_) | Answer::Fetched(_) | Answer::Beat(Ok(_))
        ) {
            self.tell(|| format!("node {from} answers {ticket}: {answer:?}"));
        }
        let Some((to, traffic)) = self.asked.get(&ticket).map(|it| (it.asker.place(), it.traffic)) else {
            return;
        };
        let Some(delay_ms) = self.delay_ms((from.0, to), traffic) else {
            return;
        };
        if let Answer::Fetched(response) = &mut answer {
            if self.random.one_in(4) && read_ranges(response).is_err() {
                return;
            }
            self.asked
                .entry(ticket)
                .and_modify(|asked| asked.is_on_its_way = true);
        }
        self.post(delay_ms, Event::Answer(ticket, Some(Box::new(answer))));
    }

    /// A response arrives, or its request fails.
    pub(super) fn answer(&mut self, ticket: Ticket, mut answer: Option<Answer>) -> Result<(), Violation> {
        let Some(asked) = self.asked.remove(&ticket) else {
            return Ok(());
        };
        if let Some(Answer::Fetched(response)) = &mut answer
            && let Err(error) = read_ranges(response)
        {
            // The leader closes the connection.
            answer = None;
            if error.kind() == std::io::ErrorKind::UnexpectedEof {
                self.report.coverage.note(Moment::ResponseTruncated);
            }
        }
        match asked.asker {
            Asker::Node { id, life } => {
                return self.with_node(id, life, |node, now_ms| {
                    node.answered(asked.flight, answer, now_ms)
                });
            }
            Asker::Producer(index) => return self.answer_producer(index, &asked.flight, answer),
            Asker::Client(index) => return self.hear(index, answer),
            Asker::Operator(work) => self.operated(work, answer.as_ref()),
            Asker::Administrator => {
                self.has_topic |= matches!(answer, Some(Answer::Administered(true)));
                let pause_ms = self.within(if self.has_topic { 2_000 } else { 300 });
                self.post(pause_ms, Event::Administer);
            }
        }
        Ok(())
    }

    fn answer_producer(
        &mut self,
        index: usize,
        flight: &Flight,
        answer: Option<Answer>,
    ) -> Result<(), Violation> {
        let Some(producer) = self.producers.get_mut(index) else {
            return Ok(());
        };
        match (flight, answer) {
            (Flight::Batch(number), answer) => {
                self.report.acknowledged += producer.hear(*number, answer, &self.witness)?
            }
            (_, Some(Answer::ProducerId(id))) => {
                must!(
                    self.producer_ids.insert(id),
                    "producer id {id:?} was allocated twice"
                );
                producer.restart(id);
            }
            _ => {}
        }
        if !producer.is_in_flight() {
            let most_ms = if producer.is_idle() {
                self.pace.think_ms
            } else {
                200
            };
            let pause_ms = self.within(most_ms);
            self.post(pause_ms, Event::Produce(index));
        }
        Ok(())
    }

    /// A producer's turn. It looks up the leader at any node. Its batches arrive in order, and none after one that is lost.
    pub(super) fn produce(&mut self, index: usize) {
        let (known, controller) = (self.any_node(), self.witness.newest_controller());
        let Some(producer) = self
            .producers
            .get_mut(index)
            .filter(|it| !(self.rests && it.is_idle()))
        else {
            return;
        };
        let asker = Asker::Producer(index);
        if let Some(controller) = controller.filter(|_| producer.is_idle() && self.random.one_in(10)) {
            return self.ask(asker, controller, Flight::Client, Question::AllocateProducerIds);
        }
        let node = known.and_then(|id| self.hosts.get(&id)?.node.as_ref());
        let Some(leader) = node.and_then(|node| producer.find_leader(&node.image)) else {
            return self.post(100, Event::Produce(index));
        };
        let mut arrival_ms = Some(0);
        for (number, question) in producer.requests(&mut self.random, self.now_ms) {
            let delay_ms = self.delay_ms((CLIENTS, leader.0), Traffic::Produce);
            arrival_ms = arrival_ms
                .zip(delay_ms)
                .map(|(before_ms, delay_ms)| before_ms.max(delay_ms));
            self.send(asker, leader, Flight::Batch(number), question, arrival_ms);
            arrival_ms = arrival_ms.map(|at_ms| at_ms + self.within(40));
        }
    }
}

fn read_ranges(response: &mut FetchResponse) -> std::io::Result<()> {
    let partitions = response
        .responses
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions);
    for records in partitions
        .filter_map(|it| it.records.as_mut())
        .filter(|it| !it.is_empty())
    {
        *records = records.to_bytes()?.into();
    }
    Ok(())
}
