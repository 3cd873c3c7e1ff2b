//! Writes events of buckets in the JSON format of S3 event notifications.

use mucura_metadata::{Event, EventRecord};
use mucura_s3_wire::config::notification as wire;
use serde_json::Value;

/// The user and the source address of events that the store itself causes, such as the expiry of an object.
/// S3 names itself in the same way ("Event message structure").
const STORE: &str = "s3.amazonaws.com";

/// Writes one event as JSON: an entry of `Records`, or the whole message of a test event.
pub fn to_json(event: &Event, region: &str) -> Value {
    match event {
        Event::Object(record) => to_wire_record(record, region).to_value(),
        test @ Event::Test { .. } => {
            serde_json::from_str(&to_message(std::slice::from_ref(test), region)).unwrap_or(Value::Null)
        }
    }
}

/// Writes the message for these events. A test event must be the only one, as its message has another form.
pub(super) fn to_message(events: &[Event], region: &str) -> String {
    if let [Event::Test { bucket, at, request }] = events {
        return wire::test_message(bucket, at.0, &request.request_id, &request.host_id);
    }
    let records = events.iter().filter_map(|event| match event {
        Event::Object(record) => Some(to_wire_record(record, region)),
        Event::Test { .. } => None,
    });
    wire::to_message(&records.collect::<Vec<_>>())
}

fn to_wire_record(record: &EventRecord, region: &str) -> wire::EventRecord {
    let source_ip = match (record.source, record.user) {
        (Some(source), _) => source.to_string(),
        (None, Some(_)) => String::new(),
        (None, None) => STORE.to_owned(),
    };
    wire::EventRecord {
        event: record.event,
        time_ms: record.at.timestamp().0,
        region: region.to_owned(),
        user: record.user.map_or_else(|| STORE.to_owned(), |user| user.to_string()),
        source_ip,
        request_id: record.request.request_id.clone(),
        host_id: record.request.host_id.clone(),
        configuration_id: record.rule.clone(),
        bucket: record.bucket.clone(),
        bucket_owner: record.bucket_owner.to_string(),
        key: String::from_utf8_lossy(&record.key).into_owned(),
        size: record.size,
        etag: record.etag.map(|etag| etag.to_string()),
        version_id: record.version.map(|version| version.to_string()),
        sequencer: format!("{:016X}", record.change),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use mucura_metadata::{ETag, RequestIds};
    use mucura_types::{HybridTime, ObjectEvent, Timestamp, UserId};

    fn record() -> EventRecord {
        EventRecord {
            event: ObjectEvent::CreatedPut,
            at: HybridTime(1_369_353_600_000 << 16),
            change: 0xbc_0000_0007,
            rule: "c".into(),
            bucket: "b".into(),
            bucket_owner: UserId(0x3e8),
            key: Bytes::from_static(b"a b"),
            size: Some(7),
            etag: Some(ETag { md5: [1; 16], parts: None }),
            version: None,
            user: Some(UserId(0x3e9)),
            source: Some([192, 0, 2, 7].into()),
            request: RequestIds { request_id: "R".into(), host_id: "H".into() },
        }
    }

    #[test]
    fn a_record_has_what_s3_tells() {
        let value = to_json(&Event::Object(record()), "lyon");
        for (pointer, expected) in [
            ("/eventName", "ObjectCreated:Put"),
            ("/awsRegion", "lyon"),
            ("/eventTime", "2013-05-24T00:00:00.000Z"),
            ("/userIdentity/principalId", "00000000000003e9"),
            ("/requestParameters/sourceIPAddress", "192.0.2.7"),
            ("/s3/bucket/ownerIdentity/principalId", "00000000000003e8"),
            ("/s3/object/key", "a+b"),
            ("/s3/object/eTag", "01010101010101010101010101010101"),
            ("/s3/object/sequencer", "000000BC00000007"),
        ] {
            let found = value.pointer(pointer).and_then(Value::as_str);
            assert_eq!(found, Some(expected), "{pointer}");
        }
        let expiry = EventRecord { event: ObjectEvent::Expired, user: None, source: None, ..record() };
        let value = to_json(&Event::Object(expiry), "lyon");
        assert_eq!(value["eventName"], "LifecycleExpiration:Delete");
        assert_eq!(value["userIdentity"]["principalId"], STORE);
    }

    #[test]
    fn later_events_have_greater_sequencers() {
        let sequencer = |change| {
            let value = to_json(&Event::Object(EventRecord { change, ..record() }), "lyon");
            value["s3"]["object"]["sequencer"].as_str().unwrap().to_owned()
        };
        assert!([0, 9, 10, 15, 16, 1 << 40, u64::MAX].map(sequencer).is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn a_test_stands_alone_and_records_stand_in_a_list() {
        let test = || Event::Test { bucket: "b".into(), at: Timestamp(0), request: RequestIds::default() };
        let message: Value = serde_json::from_str(&to_message(&[test()], "lyon")).unwrap();
        assert_eq!(message["Event"], "s3:TestEvent");
        assert_eq!(message, to_json(&test(), "lyon"));
        let both = [Event::Object(record()), Event::Object(record())];
        let message: Value = serde_json::from_str(&to_message(&both, "lyon")).unwrap();
        assert_eq!(message["Records"].as_array().map(Vec::len), Some(2));
    }
}
