//! Tells the web application who is signed in, what they may do, and how the site is reached.

use axum::response::Response;
use http::StatusCode;
use mucura_admin_api::calls;
use mucura_identity::{AccountError, personal};
use mucura_people::ServiceError;
use serde_json::{Value, json};

use crate::visit::Visit;
use crate::{api, operator};

pub(crate) const SESSION_PATH: &str = "/api/session";

pub(crate) async fn serve(visit: &Visit) -> Response {
    describe(visit)
        .await
        .map_or_else(|error| api::failure(&error), |session| api::json(StatusCode::OK, &session))
}

async fn describe(visit: &Visit) -> Result<Value, ServiceError> {
    visit.check_script()?;
    let operator = operator::of(visit).await?;
    let user = match (visit.person().await, &operator) {
        // Without a quorum, an operator must still see the state of the site.
        (Err(ServiceError::Store(_)), Some(_)) => None,
        (Ok(None), None) => return Err(AccountError::NotSignedIn.into()),
        (person, _) => person?,
    };
    let home = match user.clone() {
        Some(user) => {
            visit.service().read(move |accounts| personal::bucket_of(accounts, user.user, &user.name)).await?
        }
        None => None,
    };
    let operator = operator.map(|operator| {
        let role = operator::role(&operator);
        let all = calls::groups().iter().flat_map(|(_, calls)| *calls);
        let allowed: Vec<&str> = all.filter(|call| role.includes(call.role)).map(|call| call.name).collect();
        json!({ "name": operator.name, "role": role, "calls": allowed })
    });
    let config = &visit.console.config;
    Ok(json!({
        "site": visit.console.site_name(),
        "node": config.node,
        "s3_url": config.s3_url,
        "region": config.region,
        "grid_url": visit.service().config().grid.url,
        "user": user.map(|user| user.name),
        "home": home.map(|(name, _)| name),
        "operator": operator,
        "may_operate": operator::is_admitted(visit),
    }))
}
