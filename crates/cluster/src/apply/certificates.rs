//! Stores the routes' certificates, orders and failures.

use super::Applier;
use crate::command::Rejected;
use model::gateway::{CertificateChange, CertificateRecord};
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn change_certificates(&mut self, change: CertificateChange) -> Result<(), Rejected> {
        let certificates = &mut self.state.certificates;
        match change {
            CertificateChange::Issuers(issuers) => certificates.issuers = issuers,
            CertificateChange::Account { directory, account } => drop(certificates.accounts.insert(directory, account)),
            CertificateChange::Ordered { name, order } => self.certificate_record(name).order = Some(order),
            CertificateChange::Issued { name, certificate } => {
                let record = CertificateRecord { issued: Some(certificate), ..CertificateRecord::default() };
                certificates.records.insert(name, Arc::new(record));
            }
            CertificateChange::Failed { name, failure, keep_order } => {
                let record = self.certificate_record(name);
                record.order = record.order.take().filter(|_| keep_order);
                (record.failure, record.renewal_requested) = (Some(failure), false);
            }
            CertificateChange::Rescheduled { name, serial, renew_at } => {
                let issued = certificates.records.get_mut(&name).and_then(|it| Arc::make_mut(it).issued.as_mut());
                issued.filter(|it| it.facts.serial == serial).ok_or(Rejected::NoChange)?.renew_at = renew_at;
            }
            CertificateChange::Deleted { names } => {
                for name in names {
                    certificates.records.remove(&name);
                }
            }
        }
        Ok(())
    }

    /// Makes the leader try now, whatever the renewal time and the backoff. It deletes the request if no route needs it.
    pub(super) fn request_renewal(&mut self, name: String) {
        self.certificate_record(name).renewal_requested = true;
    }

    fn certificate_record(&mut self, name: String) -> &mut CertificateRecord {
        Arc::make_mut(self.state.certificates.records.entry(name).or_default())
    }
}
