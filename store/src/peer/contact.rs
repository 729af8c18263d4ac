//! Contact with the other members: logs when it is lost and when it is back.
//!
//! Members call each other many times a second. Of all calls that fail, only the first is logged,
//! with its cause, then a reminder at intervals.

use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use crate::remote::causes;

/// Interval of the reminders while a member is out of contact.
const REMINDER: Duration = Duration::from_secs(60);
/// Contact that is lost again this soon after the last line about it is not logged anew, so that an
/// unstable connection does not fill the log.
const PAUSE: Duration = Duration::from_secs(5);

/// A change of contact to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Lost,
    StillLost(Duration),
    Back(Duration),
}

/// The state of one member.
#[derive(Debug, Default)]
struct Contact {
    lost: Option<Instant>,
    /// When a line about this member was logged last.
    logged: Option<Instant>,
    /// True if the present loss was logged.
    reported: bool,
}

impl Contact {
    fn failed(&mut self, now: Instant) -> Option<Event> {
        let quiet = |pause| self.logged.is_none_or(|logged| now - logged >= pause);
        let event = match self.lost {
            Some(since) if self.reported => quiet(REMINDER).then(|| Event::StillLost(now - since)),
            Some(_) | None => quiet(PAUSE).then_some(Event::Lost),
        };
        self.lost.get_or_insert(now);
        if event.is_some() {
            self.logged = Some(now);
            self.reported = true;
        }
        event
    }

    fn answered(&mut self, now: Instant) -> Option<Event> {
        let since = self.lost.take()?;
        if !std::mem::take(&mut self.reported) {
            return None;
        }
        self.logged = Some(now);
        Some(Event::Back(now - since))
    }
}

/// The other members by id.
#[derive(Debug, Default)]
pub(super) struct Contacts {
    members: Mutex<HashMap<u64, Contact>>,
    /// Number of members out of contact; 0 keeps answers from taking the lock.
    lost: AtomicUsize,
}

impl Contacts {
    /// A call to member `id` at `urls` failed.
    pub fn failed(&self, id: u64, name: &str, urls: &[String], status: &Status) {
        let mut members = self.members.lock().expect("no code panics while it holds the contacts");
        let event = members.entry(id).or_default().failed(Instant::now());
        self.count(&members);
        drop(members);
        let Some(event) = event else { return };
        let (member, urls, cause) = (format!("{id:x}"), urls.join(","), causes(status));
        match event {
            Event::Lost => {
                tracing::warn!(member, name, urls, cause, "no contact with a member");
            }
            Event::StillLost(length) => {
                let seconds = length.as_secs();
                tracing::warn!(
                    member,
                    name,
                    urls,
                    cause,
                    seconds,
                    "still no contact with a member"
                );
            }
            Event::Back(_) => unreachable!("a failure restores no contact"),
        }
    }

    /// Member `id` has answered.
    pub fn answered(&self, id: u64, name: impl FnOnce() -> String) {
        if self.lost.load(Ordering::Relaxed) == 0 {
            return;
        }
        let mut members = self.members.lock().expect("no code panics while it holds the contacts");
        let event = members.get_mut(&id).and_then(|contact| contact.answered(Instant::now()));
        self.count(&members);
        drop(members);
        if let Some(Event::Back(length)) = event {
            let (member, name, seconds) = (format!("{id:x}"), name(), length.as_secs());
            tracing::info!(member, name, seconds, "contact with a member is back");
        }
    }

    /// Forgets the members that are not in the cluster any more.
    pub fn retain(&self, mut remains: impl FnMut(u64) -> bool) {
        let mut members = self.members.lock().expect("no code panics while it holds the contacts");
        members.retain(|id, _| remains(*id));
        self.count(&members);
    }

    fn count(&self, members: &HashMap<u64, Contact>) {
        let lost = members.values().filter(|contact| contact.lost.is_some()).count();
        self.lost.store(lost, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_is_logged_once_with_reminders() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let seconds = Duration::from_secs;
        let mut contact = Contact::default();
        assert_eq!(contact.answered(at(0)), None, "there was contact all the time");
        let events: Vec<_> = (0..150).filter_map(|second| contact.failed(at(second))).collect();
        assert_eq!(
            events,
            [Event::Lost, Event::StillLost(seconds(60)), Event::StillLost(seconds(120))]
        );
        assert_eq!(contact.answered(at(150)), Some(Event::Back(seconds(150))));
        assert_eq!(contact.answered(at(151)), None);
    }

    #[test]
    fn an_unstable_connection_does_not_fill_the_log() {
        let start = Instant::now();
        let mut contact = Contact::default();
        let mut events = 0;
        for second in 0..60 {
            let now = start + Duration::from_secs(second);
            events += usize::from(contact.failed(now).is_some());
            events += usize::from(contact.answered(now).is_some());
        }
        assert_eq!(events, 2 * 60 / 5);
    }

    #[test]
    fn the_cause_below_a_transport_error_is_told() {
        #[derive(Debug, thiserror::Error)]
        #[error("transport error")]
        struct Transport(#[source] std::io::Error);
        let refused = std::io::Error::other("https://a:1: invalid peer certificate: Expired");
        let status = Status::from_error(Box::new(Transport(refused)));
        assert!(causes(&status).ends_with("https://a:1: invalid peer certificate: Expired"));
    }
}
