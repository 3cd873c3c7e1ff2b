//! Handlers of the calls that have a node examine its machine, or test an outside service.

use mucura_admin_api::calls::doctor::{Examination, ExamineNode, ServiceTested, TestService};
use mucura_identity::issuers;
use tokio::time::Instant;

use crate::admin::backends::s3_endpoint;
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::doctor::examine;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ExamineNode>(), Route::to::<TestService>()];

impl Handler for ExamineNode {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Examination, AdminError> {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Ok(Examination { node: node.membership.node, version, findings: examine(node).await })
    }
}

impl Handler for TestService {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<ServiceTested, AdminError> {
        let failure = match (self.issuer_url, self.import) {
            (Some(url), None) => {
                issuers::check_url(&url)?;
                node.accounts.discover(&url).await.err().map(|error| error.to_string())
            }
            (None, Some(import)) => {
                let keys = (&*import.access_key, &*import.secret_key);
                let source = s3_endpoint(
                    (&import.from, Some(&import.bucket)),
                    import.region,
                    keys,
                    import.ca_certificates,
                )?;
                node.importer
                    .test_source(&source, &import.secret_key, deadline)
                    .await
                    .err()
                    .map(|error| error.to_string())
            }
            _ => return Err(AdminError::invalid("give either issuer_url or import")),
        };
        Ok(ServiceTested { failure })
    }
}
