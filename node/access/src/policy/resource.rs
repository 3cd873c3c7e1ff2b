//! The bucket or object that an action is on, and the ARN patterns with which statements name it.

use std::fmt;

use mucura_s3_wire::S3Error;

use crate::policy::action::Level;
use crate::policy::context::Context;
use crate::policy::key::ConditionKey;
use crate::policy::pattern::{Pattern, Syntax, Variables, Wildcards};
use crate::policy::refusal::invalid_resource;

/// A bucket, or an object in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Resource<'a> {
    pub bucket: &'a str,
    /// The key of the object; `None` for the bucket itself.
    pub key: Option<&'a str>,
}

impl fmt::Display for Resource<'_> {
    /// Writes the part of the ARN after `arn:aws:s3:::`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key {
            Some(key) => write!(f, "{}/{key}", self.bucket),
            None => f.write_str(self.bucket),
        }
    }
}

/// An ARN in a statement, with wildcards and policy variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResourcePattern {
    pub(super) pattern: Pattern,
    /// Whether the ARN can match an object.
    names_objects: bool,
    /// Whether the ARN can match the bucket itself.
    names_bucket: bool,
}

impl ResourcePattern {
    /// Reads `arn:aws:s3:::bucket` or `arn:aws:s3:::bucket/key`. `MalformedPolicy` if it cannot match the
    /// bucket or anything in it.
    pub(super) fn parse(text: &str, bucket: &str, variables: Variables) -> Result<Self, S3Error> {
        let path = ["aws", "aws-cn", "aws-us-gov"]
            .iter()
            .find_map(|partition| text.strip_prefix("arn:")?.strip_prefix(partition)?.strip_prefix(":s3:::"))
            .ok_or_else(invalid_resource)?;
        let syntax = Syntax { wildcards: Wildcards::On, variables };
        let pattern = Pattern::parse(path, syntax).map_err(|_| invalid_resource())?;
        // Policy variables are allowed only in the key, not in the name of the bucket.
        if !matches_bucket(path.split_once('/').map_or(path, |(head, _)| head), bucket) {
            return Err(invalid_resource());
        }
        // Only `*` can stand for a slash and more: what else has the length of the bucket's name.
        let names_objects =
            path.contains('*') || path.split_once('/').is_some_and(|(_, key)| !key.is_empty());
        Ok(Self { pattern, names_objects, names_bucket: !path.contains('/') })
    }

    /// Reads a resource of a session policy: `*`, or an ARN. `None` if the ARN is of another service than S3.
    pub(super) fn parse_for_session(text: &str, variables: Variables) -> Result<Option<Self>, S3Error> {
        let path = match text.splitn(6, ':').collect::<Vec<_>>()[..] {
            ["*"] => "*",
            ["arn", _, "s3" | "*", "" | "*", "" | "*", path] => path,
            ["arn", _, service, _, _, _] if service != "s3" => return Ok(None),
            _ => return Err(invalid_resource()),
        };
        let syntax = Syntax { wildcards: Wildcards::On, variables };
        let pattern = Pattern::parse(path, syntax).map_err(|_| invalid_resource())?;
        Ok(Some(Self { pattern, names_objects: true, names_bucket: true }))
    }

    /// Whether the ARN can match something that actions of this level are on.
    pub(super) fn suits(&self, level: Level) -> bool {
        match level {
            Level::Service => false,
            Level::Bucket => self.names_bucket,
            Level::Object => self.names_objects,
        }
    }

    /// The condition key of a policy variable in the ARN, if no request has that key here.
    pub(super) fn unavailable_variable(&self) -> Option<&ConditionKey> {
        self.pattern.unavailable_variable()
    }

    /// Whether the ARN matches `path`, which is a [`Resource`] as text.
    pub(super) fn matches(&self, path: &str, context: &Context) -> bool {
        self.pattern.matches(path, context)
    }
}

fn matches_bucket(pattern: &str, bucket: &str) -> bool {
    Pattern::parse(pattern, Syntax { wildcards: Wildcards::On, variables: Variables::Off })
        .is_ok_and(|pattern| pattern.matches(bucket, &Context::default()))
}

/// The ARN with `bucket` in place of the bucket that it names; none if it matches `bucket` as it is.
pub(super) fn with_bucket(arn: &str, bucket: &str) -> Option<String> {
    let (service, path) = arn.split_once(":::")?;
    let (head, key) = path.split_at(path.find('/').unwrap_or(path.len()));
    // `photos*` also matches the objects of the bucket, and a `Deny` must still do so under the new name.
    let wildcard = if head.ends_with('*') { "*" } else { "" };
    (!matches_bucket(head, bucket)).then(|| format!("{service}:::{bucket}{wildcard}{key}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_must_lie_in_the_bucket() {
        for (text, accepted) in [
            ("arn:aws:s3:::photos", true),
            ("arn:aws:s3:::photos/*", true),
            ("arn:aws:s3:::photos/home/${aws:username}/*", true),
            ("arn:aws-cn:s3:::photos*", true),
            ("arn:aws:s3:::*", true),
            ("arn:aws:s3:::*/*", true),
            ("arn:aws:s3:::ph?tos", true),
            ("*", false),
            ("photos", false),
            ("arn:aws:s3:::", false),
            ("arn:aws:s3:::photo", false),
            ("arn:aws:s3:::videos/*", false),
            ("arn:aws:s3:::${aws:username}", false),
            ("arn:aws:s3:eu-west-1::photos", false),
            ("arn:aws:s3:::photos/${", false),
            ("arn:aws:s3:::photos/${aws:nothing}", false),
        ] {
            assert_eq!(ResourcePattern::parse(text, "photos", Variables::On).is_ok(), accepted, "{text}");
        }
    }
}
