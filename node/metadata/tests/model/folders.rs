//! A listing above shared folders depends only on what is inside them.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::{ListQuery, list_folders};
use proptest::prelude::*;

use crate::rows::{Node, put, site};

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(3000)) })]

    #[test]
    fn pages_show_the_shared_keys_and_the_folders_that_lead_to_them_and_nothing_else(
        keys in prop::collection::btree_set("([ab]/){0,3}[abc]a?", 0..14),
        folders in prop::collection::vec("([ab]{1,2}/){1,2}|([ab]/)?[ab]a?", 0..4),
        prefix in "([ab]/)?[ab]?",
        has_delimiter in any::<bool>(),
        max in 1..4usize,
    ) {
        let (mut rows, bucket, _) = site();
        for key in &keys {
            rows.one(5, put(bucket, key.as_bytes(), 1, <_>::default())).unwrap();
        }
        let shown = |name: &str| {
            let end = name.strip_prefix(&prefix)?.find('/').filter(|_| has_delimiter);
            Some(end.map_or(name, |end| &name[..=prefix.len() + end]).to_owned())
        };
        let inside = keys.iter().filter(|key| folders.iter().any(|path| *key == path || (path.ends_with('/') && key.starts_with(path))));
        let is_within_share = folders.iter().any(|path| path.ends_with('/') && prefix.starts_with(path));
        let leading = folders.iter().filter(|path| has_delimiter && !is_within_share && shown(path).is_some_and(|it| it.ends_with('/')));
        let expected: BTreeSet<String> = inside.chain(leading).filter_map(|name| shown(name)).collect();

        let delimiter = Bytes::from(if has_delimiter { "/" } else { "" });
        let mut query = ListQuery { prefix: prefix.clone().into(), delimiter, after: Bytes::new(), max };
        let mut listed = Vec::new();
        loop {
            let page = list_folders(&rows, bucket, &folders, &query).unwrap();
            let names = BTreeSet::from_iter(page.objects.into_iter().map(|it| it.key).chain(page.common_prefixes));
            prop_assert!(names.len() == max || (names.len() < max && !page.truncated));
            listed.extend(names.iter().map(|name| String::from_utf8_lossy(name).into_owned()));
            if !page.truncated {
                break;
            }
            query.after = page.last;
        }
        prop_assert_eq!(listed, Vec::from_iter(expected));
    }
}
