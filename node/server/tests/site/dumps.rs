//! A storage dump shows the moment at which it began.

use serde_json::{Value, json};

use crate::harness::Site;

#[tokio::test(flavor = "multi_thread")]
async fn no_later_change_enters_a_dump() {
    let site = Site::start().await;
    let root = site.root();
    for bucket in ["plain", "versioned"] {
        root.create_bucket(bucket).await;
        if bucket == "versioned" {
            root.enable_versioning(bucket).await;
        }
        let path = |key: &str| format!("/{bucket}/{key}");
        for key in ["deleted", "folder/renamed", "gone", "overwritten"] {
            root.put(&path(key), "old").await;
        }
        root.delete(&path("gone")).await;
        let dump = site.admin("DumpBucket", json!({ "path": bucket })).await;

        root.delete(&path("deleted")).await;
        root.move_to(&path("folder"), &path("a")).await.expect(201);
        for key in ["gone", "new", "overwritten"] {
            root.put(&path(key), "longer").await;
        }
        let page = site.admin("ReadDump", json!({ "secret": dump["secret"] })).await;
        let files: Value = page["files"]
            .as_array()
            .unwrap()
            .iter()
            .map(|file| json!([file["key"], file["bytes"]]))
            .collect();
        assert_eq!(files, json!([["deleted", 3], ["folder/renamed", 3], ["overwritten", 3]]));
        site.try_admin("ReadDump", json!({ "secret": dump["secret"] })).await.expect(404);
    }
    for status in [200, 200, 200, 200, 409] {
        site.try_admin("DumpBucket", json!({ "path": "plain" })).await.expect(status);
    }
}
