//! The metrics of what expires or lies outside the site.

use prometheus::{IntGaugeVec, Registry};

use crate::define;

/// Each list has the value of a label with that of the metric.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DependencySample {
    pub certificates_left_s: Vec<(&'static str, u64)>,
    pub crls: Vec<(&'static str, u64)>,
    pub issuers_up: Vec<(String, bool)>,
    pub mail_up: Option<bool>,
    pub backup_age_s: Option<u64>,
}

pub(crate) struct DependencyMetrics {
    certificates_left: IntGaugeVec,
    crls: IntGaugeVec,
    issuers_up: IntGaugeVec,
    mail_up: IntGaugeVec,
    backup_age: IntGaugeVec,
}

impl DependencyMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        Ok(Self {
            certificates_left: define::gauges(
                registry,
                "mucura_certificate_left_seconds",
                "Seconds until a certificate expires; 0 if it has.",
                &["certificate"],
            )?,
            crls: define::gauges(
                registry,
                "mucura_grid_outdated_crls",
                "Trusted CAs whose CRL is missing, has expired, or expires within a day.",
                &["state"],
            )?,
            issuers_up: define::gauges(
                registry,
                "mucura_issuer_up",
                "1 if the node can fetch the keys of the identity provider.",
                &["issuer"],
            )?,
            mail_up: define::gauges(
                registry,
                "mucura_mail_server_up",
                "1 if the mail server accepts the node as a sender.",
                &[],
            )?,
            backup_age: define::gauges(
                registry,
                "mucura_metadata_backup_age_seconds",
                "Seconds since the last metadata backup or, without one, since the site was created.",
                &[],
            )?,
        })
    }

    pub(crate) fn set(&self, now: &DependencySample) {
        set(&self.certificates_left, now.certificates_left_s.iter().map(|(name, left)| ([*name], *left)));
        set(&self.crls, now.crls.iter().map(|(state, count)| ([*state], *count)));
        set(&self.issuers_up, now.issuers_up.iter().map(|(name, up)| ([name.as_str()], u64::from(*up))));
        set(&self.mail_up, now.mail_up.map(|up| ([], u64::from(up))));
        set(&self.backup_age, now.backup_age_s.map(|age| ([], age)));
    }
}

pub(crate) fn set<'a, const N: usize>(
    gauges: &IntGaugeVec,
    values: impl IntoIterator<Item = ([&'a str; N], u64)>,
) {
    gauges.reset();
    for (labels, value) in values {
        gauges.with_label_values(&labels).set(i64::try_from(value).unwrap_or(i64::MAX));
    }
}
