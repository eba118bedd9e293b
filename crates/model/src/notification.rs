//! Notification channels, and the record of their messages (`docs/explanation/design/notifications.md`).

mod ledger;
mod settings;

pub use ledger::{
    Announcement, EVENTS_PER_MESSAGE_MAX, Events, Incident, IncidentId, Ledger, LedgerChange, LedgerUpdate, Message,
    Topic,
};
pub use settings::{
    CHANNELS_MAX, Channel, ChannelError, ChannelKind, NotificationChange, NotificationSettings, secret_path,
};
