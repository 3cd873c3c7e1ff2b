//! The handlers of the self-service API for a user's computers.

use mucura_admin_api::self_service::Done;
use mucura_admin_api::self_service::computers::{ChangeOwnComputer, Computers, ListOwnComputers};
use mucura_identity::Caller;
use mucura_identity::computers::choices::{self, Choices};
use mucura_people::ServiceError;

use super::{Handler, Route};
use crate::console::Console;
use crate::describe::computers;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListOwnComputers>(), Route::to::<ChangeOwnComputer>()];

impl Handler for ListOwnComputers {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Computers, ServiceError> {
        computers::of_user(&console.service, caller.user).await
    }
}

impl Handler for ChangeOwnComputer {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Done, ServiceError> {
        let Self { access_key, show, hide, allow_deletions, end_recovery } = self;
        let choices = Choices { show, hide, allow_deletions, end_recovery };
        console.service.change(move |plan| choices::change(plan, &caller, &access_key, &choices)).await?;
        Ok(Done {})
    }
}
