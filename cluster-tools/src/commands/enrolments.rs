//! `mucuractl enrolment`: lists, approves and rejects requests for an account.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::issuers::{DecideEnrolment, EnrolmentDecided, Enrolments, ListEnrolments};

use crate::output::Output;
use crate::table::Table;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl enrolment list
  mucuractl enrolment approve 9f2c41d07be35a68
  mucuractl enrolment reject 9f2c41d07be35a68";

#[derive(Debug, Subcommand)]
pub(crate) enum EnrolmentCommand {
    /// Lists the people who wait for an account.
    List,
    /// Creates the account and the personal bucket of a person who waits.
    Approve {
        /// ID of the request.
        id: String,
        /// The user name, if it is not to be the suggested one.
        #[arg(long)]
        name: Option<String>,
    },
    /// Rejects a request. The person can ask again.
    Reject {
        /// ID of the request.
        id: String,
    },
}

impl EnrolmentCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let decision = match self {
            Self::List => return out.print(&client.call(&ListEnrolments {}).await?, table),
            Self::Approve { id, name } => DecideEnrolment { id, approve: true, name },
            Self::Reject { id } => DecideEnrolment { id, approve: false, name: None },
        };
        out.print(&client.call(&decision).await?, decided_text)
    }
}

pub(crate) fn table(all: &Enrolments) -> String {
    if all.enrolments.is_empty() {
        return "No request is waiting for approval.\n".to_owned();
    }
    let mut table = Table::new(&["ID", "NAME", "EMAIL", "ISSUER", "REQUESTED", "PERSON (UNVERIFIED)"]);
    for waiting in &all.enrolments {
        table.row(
            [
                &waiting.id,
                &waiting.name,
                &waiting.email,
                &waiting.issuer,
                &waiting.requested,
                &waiting.person,
            ]
            .map(String::clone),
        );
    }
    table.to_string()
}

pub(crate) fn decided_text(decided: &EnrolmentDecided) -> String {
    match (&decided.user, &decided.bucket) {
        (Some(user), Some(bucket)) => format!("User {user} has an account and the bucket {bucket}.\n"),
        _ => format!("Request {} is rejected.\n", decided.id),
    }
}
