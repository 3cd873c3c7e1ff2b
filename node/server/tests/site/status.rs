//! What the status says of a site that is in order.

use serde_json::json;

use crate::harness::{Site, World, noise, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_just_started_reports_no_unreadable_data() {
    let mut site = Site::start_in(&World::default(), "lyon", 3, |_| {}).await;
    site.root().create_bucket("runs").await;
    site.root().put("/runs/a", noise("a", 200_000)).await;
    site.stop_node(0).await;
    site.launch(0).await;

    let is_healthy = async || {
        let status = site.try_admin("GetStatus", json!({})).await;
        for disaster in ["unreadable\"", "too few drives accept writes"] {
            assert!(!status.text().contains(disaster), "{}", status.json()["summary"]);
        }
        status.status == 200 && status.json()["summary"]["health"] == "healthy"
    };
    let lists_nothing = async {
        let unreadable = site.try_admin("ListUnreadable", json!({})).await;
        assert!(unreadable.status == 503 || unreadable.json()["count"] == 0, "{unreadable:?}");
    };
    tokio::join!(wait_for("the site is healthy", is_healthy), lists_nothing);
}
