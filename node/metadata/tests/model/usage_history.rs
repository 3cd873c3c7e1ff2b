//! The history of usage keeps all traffic when days are folded into months.

use mucura_metadata::usage::{Consumer, Period, Traffic, first_day, periods, usage_in};
use mucura_metadata::{AddTraffic, FoldUsage, Reply, TrafficItem};
use mucura_types::UserId;

use crate::rows::{Node, OWNER, SITE, create_bucket, delete, put, site};
use crate::shelf::DAY_MS;

#[test]
fn a_month_has_the_traffic_of_its_days_and_the_highest_stored_size() {
    let (mut rows, ..) = site();
    let Ok(Reply::Bucket(bucket)) = rows.one(5, create_bucket("runs")) else { panic!() };
    let (reader, traffic) = (UserId::new(SITE, 9), Traffic { requests: 2, uploaded: 0, downloaded: 70 });
    for (day, command) in [
        (40, put(bucket, b"a", 1, <_>::default())),
        (41, put(bucket, b"b", 1, <_>::default())),
        (42, delete(bucket, b"a", <_>::default())),
    ] {
        rows.one(day * DAY_MS, command).unwrap();
        let items = vec![TrafficItem { user: reader, bucket: Some(bucket), traffic }];
        rows.one(day * DAY_MS, AddTraffic { items }).unwrap();
    }
    assert_eq!(periods(&rows, &(41..=50)).unwrap(), [41, 42].map(|start| Period { start, is_month: false }));

    while let Some(day) = first_day(&rows).unwrap() {
        rows.one(200 * DAY_MS, FoldUsage { day, month: 31 }).unwrap();
    }
    let february = Period { start: 31, is_month: true };
    assert_eq!(periods(&rows, &(0..=200)).unwrap(), [february]);
    let of = |consumer| {
        let usage = usage_in(&rows, february, consumer).unwrap().unwrap();
        (usage.stored.objects, usage.traffic.requests, usage.traffic.downloaded)
    };
    assert_eq!(of(Consumer::Bucket(bucket)), (2, 6, 210));
    assert_eq!(of(Consumer::User(reader)), (0, 6, 210));
    assert_eq!(of(Consumer::User(OWNER)), (2, 0, 0), "an owner is not charged for the requests of others");
}
