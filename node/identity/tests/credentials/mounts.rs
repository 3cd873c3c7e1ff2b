//! What a sync client's poll reads, and when its ETags change without a write.

use std::cell::RefCell;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_identity::{Accounts, computers};
use mucura_metadata::{CountFolders, CreateBucket, Reply, View, ViewError};
use mucura_s3_wire::dav::sync::ClientKind;

use crate::site::Site;

const FOLDER_TABLE: u8 = 0x87;
const VERSION_TABLE: u8 = 0x40;

/// Notes the table of each lookup and scan.
struct Tables<'a>(&'a dyn View, RefCell<Vec<u8>>);

impl View for Tables<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.1.borrow_mut().push(key[0]);
        self.0.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        assert!(![FOLDER_TABLE, VERSION_TABLE].contains(&from[0]));
        self.1.borrow_mut().push(from[0]);
        self.0.scan(from, to, visit)
    }
}

#[test]
fn a_poll_reads_one_folder_record_for_each_mount() {
    let mut site = Site::new(7);
    let link = site.add_user("ada");
    let ada = site.person(&link);
    let reads = |site: &Site| {
        let view = Tables(&site.rows, RefCell::default());
        computers::tree(&Accounts { view: &view, ..site.accounts() }, &ada, ClientKind::Desktop, true)
            .unwrap();
        let tables = view.1.take();
        [tables.iter().filter(|table| **table == FOLDER_TABLE).count(), tables.len()]
    };
    let before = reads(&site);
    for number in 0..10 {
        let create = CreateBucket {
            name: format!("runs-{number}"),
            owner: ada.user,
            limit: 99,
            settings: <_>::default(),
        };
        let Ok(Reply::Bucket(bucket)) = site.run(create) else { panic!() };
        site.run(CountFolders { bucket }).unwrap();
    }
    let after = reads(&site);

    // The other three are the bucket, and whether it is being counted or imported.
    assert_eq!([after[0] - before[0], after[1] - before[1]], [10, 40]);
}

#[test]
fn the_etags_change_once_a_day_and_the_fingerprint_does_not() {
    let mut site = Site::new(7);
    let link = site.add_user("ada");
    let (ada, mut states) = (site.person(&link), Vec::new());
    for _ in 0..=48 {
        let tree = computers::tree(&site.accounts(), &ada, ClientKind::Desktop, false).unwrap();
        states.push((tree.personal.unwrap().epoch, tree.fingerprint));
        site.now_ms += 3_600_000;
    }
    states.dedup();
    assert_eq!((states.len(), &states[0].1), (3, &states[2].1));
}
