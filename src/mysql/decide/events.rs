//! Which events a new primary enables or disables. Its own server cannot tell: replication does not carry an event's status.

use crate::mysql::state::{Event, EventStatus, RecordedEvents};

/// What a primary with these events records. An event that is still replica-side disabled keeps its entry, so that the next
/// promotion tries again.
pub(crate) fn to_record(events: &[Event], previous: &RecordedEvents) -> RecordedEvents {
    let mut recorded = RecordedEvents::default();
    for event in events {
        let status = match event.status {
            EventStatus::ReplicaSideDisabled => recorded_status(event, previous),
            status => Some(status),
        };
        let list = match status {
            Some(EventStatus::Enabled) => &mut recorded.enabled,
            Some(EventStatus::Disabled) => &mut recorded.disabled,
            Some(EventStatus::ReplicaSideDisabled) | None => continue,
        };
        list.insert(event.name.clone(), event.altered);
    }
    recorded
}

/// The status that a new primary must give to this event; none to leave it as it is.
pub(crate) fn correction(event: &Event, recorded: &RecordedEvents) -> Option<EventStatus> {
    let wanted = recorded_status(event, recorded)?;
    match (event.status, wanted) {
        // The second case is an event that has completed on another node. The scheduler disables it without logging that.
        (EventStatus::ReplicaSideDisabled, _) | (EventStatus::Enabled, EventStatus::Disabled) => Some(wanted),
        _ => None,
    }
}

/// None if the event was created or altered after it was recorded.
fn recorded_status(event: &Event, recorded: &RecordedEvents) -> Option<EventStatus> {
    let is_current = |altered: &u64| event.altered <= *altered;
    if recorded.disabled.get(&event.name).is_some_and(is_current) {
        return Some(EventStatus::Disabled);
    }
    let is_enabled = recorded.enabled.get(&event.name).is_some_and(is_current);
    is_enabled.then_some(EventStatus::Enabled)
}

#[cfg(test)]
mod tests {
    use super::*;
    use EventStatus::{Disabled, Enabled, ReplicaSideDisabled};

    fn event(status: EventStatus, altered: u64) -> Event {
        Event {
            name: "`app`.`purge`".to_owned(),
            definer: "`app`@`%`".to_owned(),
            status,
            altered,
            character_set: "utf8mb4".to_owned(),
            collation: "utf8mb4_bin".to_owned(),
        }
    }

    fn recorded(status: EventStatus) -> RecordedEvents {
        to_record(&[event(status, 100)], &RecordedEvents::default())
    }

    #[test]
    fn an_event_gets_the_status_that_it_had_on_the_last_primary() {
        for (on_primary, here, expected) in [
            (Enabled, ReplicaSideDisabled, Some(Enabled)),
            (Disabled, ReplicaSideDisabled, Some(Disabled)),
            (ReplicaSideDisabled, ReplicaSideDisabled, None),
            (Disabled, Enabled, Some(Disabled)),
            (Enabled, Enabled, None),
            (Enabled, Disabled, None),
        ] {
            let found = correction(&event(here, 100), &recorded(on_primary));
            assert_eq!(found, expected, "{on_primary:?}, {here:?}");
        }
    }

    #[test]
    fn an_event_that_was_altered_after_the_record_is_left_alone() {
        assert_eq!(correction(&event(ReplicaSideDisabled, 101), &recorded(Enabled)), None);
        assert_eq!(correction(&event(Enabled, 101), &recorded(Disabled)), None);
    }

    #[test]
    fn an_entry_lasts_until_its_event_is_altered_or_dropped() {
        let previous = recorded(Enabled);
        assert_eq!(to_record(&[event(ReplicaSideDisabled, 100)], &previous), previous);
        let empty = RecordedEvents::default();
        assert_eq!(to_record(&[event(ReplicaSideDisabled, 101)], &previous), empty);
        assert_eq!(to_record(&[], &previous), empty);
    }
}
