//! The wording of the timeline's events.

use broker::EventKind;
use model::counted;
use views::Event;
use views::Severity::{Error, Info, Warning};

pub(super) fn view(mut event: broker::Event, is_visible: &dyn Fn(&str) -> bool) -> Event {
    let partitions = counted(event.partitions, "partition");
    let (severity, text) = match event.kind {
        EventKind::ControllerElected { epoch } => (Info, format!("Controller elected, epoch {epoch}")),
        EventKind::Fenced(id) => (Error, format!("Broker {id} fenced without a controlled shutdown")),
        EventKind::ShutDown(id) => (Warning, format!("Broker {id} fenced in a controlled shutdown")),
        EventKind::Unfenced(id) => (Info, format!("Broker {id} online")),
        EventKind::LogDirOffline(id) => (Error, format!("A log directory of broker {id} went offline")),
        EventKind::PartitionsOffline => (Error, format!("{partitions} went offline")),
        EventKind::LeadersElected => (Info, format!("Leader election in {partitions}")),
        EventKind::UncleanElection => (
            Error,
            format!("Unclean leader election in {partitions}; records may be lost"),
        ),
        EventKind::LeftIsr(id) => (Warning, format!("Broker {id} left the ISR of {partitions}")),
        EventKind::JoinedIsr(id) => (Info, format!("Broker {id} joined the ISR of {partitions}")),
        EventKind::ReassignmentStarted => (Info, format!("Reassignment of {partitions} started")),
        EventKind::ReassignmentCompleted => (Info, format!("Reassignment of {partitions} completed")),
        EventKind::ReassignmentCancelled => (Info, format!("Reassignment of {partitions} cancelled")),
    };
    event.topics.retain(|topic| is_visible(topic));
    event.topics.sort_by_key(|topic| views::topics::is_system(topic));
    Event {
        at_ms: event.at_ms,
        severity,
        text,
        topics: event.topics,
    }
}
