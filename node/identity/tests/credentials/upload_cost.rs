//! Shares add nothing to the records that the commit of an upload reads and writes.

use std::cell::Cell;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_identity::shares::{self, NewShare};
use mucura_metadata::{Batch, ClockReading, Envelope, View, ViewError, bucket, execute};
use mucura_types::Timestamp;

use crate::share_sites::upload;
use crate::site::{Site, linked_sites};

/// Counts lookups, scans, and the records that scans find.
struct Counted<'a>(&'a dyn View, Cell<usize>);

impl View for Counted<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.1.update(|count| count + 1);
        self.0.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        self.1.update(|count| count + 1);
        self.0.scan(from, to, &mut |key, value| {
            self.1.update(|count| count + 1);
            visit(key, value)
        })
    }
}

/// The reads and writes for a new file in a shared folder, and for an overwrite.
fn cost(mut site: Site) -> [[usize; 2]; 2] {
    let (owner, _) = (site.add_user("cleo"), site.add_user("dan"));
    let id = bucket(&site.rows, "user-cleo").unwrap().unwrap().id;
    site.run(upload(id, owner.user, "a/old")).unwrap();
    let [bucket, folder, recipient] = ["user-cleo", "a/", "dan"].map(str::to_owned);
    let new = NewShare { bucket, folder, recipient, may_write: false, lifetime_s: None };
    let caller = site.person(&owner).into();
    site.change(|plan| shares::create(plan, &caller, &new)).unwrap();
    ["a/new", "a/old"].map(|key| {
        let (view, clock) = (Counted(&site.rows, Cell::new(0)), ClockReading::agreed(Timestamp(site.now_ms)));
        let commands = vec![Envelope::repeatable(upload(id, owner.user, key))];
        let done = execute(&Batch { clock, commands }, &view).unwrap();
        assert!(done.replies[0].is_ok());
        [view.1.get(), done.writes.len()]
    })
}

#[test]
fn an_upload_reads_and_writes_as_many_records_as_in_release_0_20_2() {
    let ([linked, _], _) = linked_sites();
    // These counts were measured with this test on that release. A replicated bucket adds the read of its keeper.
    let keeper = 1;
    assert_eq!(
        [cost(Site::new(2)), cost(linked)],
        [[[18, 4], [25, 7]], [[21 + keeper, 5], [28 + keeper, 9]]]
    );
}
