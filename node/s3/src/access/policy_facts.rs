//! What conditions of bucket policies may ask about a request.

use std::sync::OnceLock;

use mucura_access::{Context, RequestFacts, Requester, context_of, set_request_retention, set_request_tags};
use mucura_s3_wire::config::tagging::TagSet;
use mucura_s3_wire::{RequestHead, S3Error};
use mucura_types::{LegalHold, Retention};

/// What the body of a request says that conditions may ask about.
#[derive(Clone)]
pub enum BodyFacts {
    /// Nothing of the kind, or the body has not been read.
    None,
    Tags(TagSet),
    Retention(Retention),
    LegalHold(LegalHold),
}

/// Gathered only when a condition asks: most buckets have no policy.
pub struct PolicyFacts<'a> {
    /// The head with the headers that the query or the form carries.
    pub head: RequestHead<'a>,
    pub request: RequestFacts,
    pub(crate) body: BodyFacts,
    context: OnceLock<Context>,
    /// For buckets without a policy.
    pub(crate) empty: Context,
}

impl<'a> PolicyFacts<'a> {
    pub(crate) fn new(head: RequestHead<'a>, request: RequestFacts) -> Self {
        let (context, empty) = (OnceLock::new(), Context::default());
        Self { head, request, body: BodyFacts::None, context, empty }
    }

    pub(crate) fn context(&self, requester: Requester<'_>) -> Result<&Context, S3Error> {
        if let Some(context) = self.context.get() {
            return Ok(context);
        }
        let mut context = context_of(&self.head, requester, &self.request)?;
        match &self.body {
            BodyFacts::None => {}
            BodyFacts::Tags(tags) => set_request_tags(&mut context, tags),
            BodyFacts::Retention(retention) => set_request_retention(&mut context, *retention),
            BodyFacts::LegalHold(hold) => context.set("s3:object-lock-legal-hold", hold.as_str()),
        }
        Ok(self.context.get_or_init(|| context))
    }
}
