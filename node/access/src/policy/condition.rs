//! One condition of a statement: parsed, and evaluated for a request.

use mucura_s3_wire::S3Error;

use super::pattern::Pattern;
use super::statement::Listed;
use crate::policy::context::{ANONYMOUS_ID, Context};
use crate::policy::json::Json;
use crate::policy::key::ConditionKey;
use crate::policy::operand::{FixedArn, Operand};
use crate::policy::operator::{IfUnknown, Operator, Polarity, Quantifier, Test};
use crate::policy::pattern::Variables;
use crate::policy::refusal::malformed;
use crate::policy::statement::Effect;

/// The longest value of a request, in bytes, that conditions compare. Object keys are shorter. Each
/// comparison takes time linear in this value, and a policy may have thousands of them.
///
/// A longer value never gives access: whatever its operator, the condition holds in a `Deny` statement and
/// fails in an `Allow` statement. Only `Null` ignores the length, because it compares no values.
const VALUE_LEN_MAX: usize = 2 << 10;

/// An operator, a condition key, and the values of the policy to compare with.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Condition {
    operator: Operator,
    key: ConditionKey,
    operands: Vec<Operand>,
}

impl Condition {
    /// Reads the member `Condition` of a statement, which maps operators to condition keys, and those to
    /// values.
    pub(super) fn parse_all(block: &Json, variables: Variables) -> Result<Vec<Self>, S3Error> {
        let mut conditions = Vec::new();
        let not_an_object = || malformed("Condition must be an object of operators");
        for (name, keys) in block.members().ok_or_else(not_an_object)? {
            let operator = Operator::from_name(name)
                .ok_or_else(|| malformed(format!("Invalid Condition type : {name}")))?;
            for (key, values) in keys.members().ok_or_else(not_an_object)? {
                conditions.push(Self::parse(operator, key, values, variables)?);
            }
        }
        Ok(conditions)
    }

    fn parse(operator: Operator, key: &str, values: &Json, variables: Variables) -> Result<Self, S3Error> {
        let known = ConditionKey::known(key)
            .ok_or_else(|| malformed("Policy has an invalid condition key").field("Detail", key))?;
        let invalid = || malformed(format!("Invalid value for condition key : {key}"));
        let mut operands = Vec::new();
        for value in values.one_or_many() {
            let text = value.scalar().ok_or_else(invalid)?;
            operands.push(Operand::parse(operator.test, text, variables).ok_or_else(invalid)?);
        }
        if operands.is_empty() { Err(invalid()) } else { Ok(Self { operator, key: known, operands }) }
    }

    /// The prefixes of listings for which the condition holds; `None` if it is about something else.
    pub(super) fn listed_prefixes(&self) -> Option<Listed<Pattern>> {
        let pattern = |operand: &Operand| match operand {
            Operand::Text(pattern) | Operand::TextIgnoringCase(pattern) => Some(pattern.for_any_request()),
            _ => None,
        };
        let patterns = self
            .operands
            .iter()
            .map(pattern)
            .collect::<Option<_>>()
            .filter(|_| self.key.as_str() == "s3:prefix")?;
        Some(if self.operator.polarity == Polarity::Among {
            Listed::These(patterns)
        } else {
            Listed::AllBut(patterns)
        })
    }

    /// Whether the condition holds for the request, in a statement of this effect.
    pub(super) fn holds(&self, context: &Context, effect: Effect) -> bool {
        let values = context.values_of(&self.key);
        if self.operator.test == Test::Unknown {
            return self.operands.contains(&Operand::Flag(values.is_empty()));
        }
        if values.iter().any(|value| value.len() > VALUE_LEN_MAX) {
            return effect == Effect::Deny;
        }
        let Operator { polarity, quantifier, if_unknown, .. } = self.operator;
        if values.is_empty() {
            return if_unknown == IfUnknown::Pass
                || match quantifier {
                    Quantifier::All => true,
                    Quantifier::Any => false,
                    Quantifier::Plain => polarity == Polarity::NotAmong,
                };
        }
        let passes = |value: &String| {
            let among = self.operands.iter().any(|operand| operand.matches(value, context));
            among == (polarity == Polarity::Among)
        };
        let every = match quantifier {
            Quantifier::Plain => polarity == Polarity::NotAmong,
            Quantifier::All => true,
            Quantifier::Any => false,
        };
        if every { values.iter().all(passes) } else { values.iter().any(passes) }
    }

    /// A condition key because of which the condition never holds: no request has this key here. It is the
    /// condition's own key, or that of a policy variable in its values.
    pub(super) fn unavailable_key(&self) -> Option<&ConditionKey> {
        if !self.key.is_ever_set() && !self.holds(&Context::default(), Effect::Deny) {
            return Some(&self.key);
        }
        self.operands.iter().find_map(Operand::unavailable_variable)
    }

    /// Whether the condition holds only for fixed networks, sources, users or keys. AWS does not call a
    /// statement with such a condition public.
    pub(super) fn limits_to_fixed_values(&self) -> bool {
        let Operator { polarity, quantifier, if_unknown, .. } = self.operator;
        // These also hold for requests without the condition key, or for all but a few values.
        if polarity == Polarity::NotAmong || quantifier == Quantifier::All || if_unknown == IfUnknown::Pass {
            return false;
        }
        let wildcards = match self.key.as_str() {
            "aws:sourceip"
            | "aws:sourcearn"
            | "aws:sourcevpc"
            | "aws:sourcevpce"
            | "aws:sourceowner"
            | "aws:sourceaccount"
            | "aws:userid"
            | "s3:x-amz-server-side-encryption-aws-kms-key-id"
            | "s3:dataaccesspointaccount" => FixedArn::Whole,
            // Only the account in the ARN must be fixed: the name of the access point may have wildcards.
            "s3:dataaccesspointarn" => FixedArn::Account,
            _ => return false,
        };
        // All anonymous requests have the same `aws:userid`, so a condition that this value fulfils is open
        // to everyone.
        let nobody = |operand: &Operand| operand.matches(ANONYMOUS_ID, &Context::default());
        if self.key.as_str() == "aws:userid" && self.operands.iter().any(nobody) {
            return false;
        }
        let addresses = self.operator.test == Test::Address;
        addresses == (self.key.as_str() == "aws:sourceip")
            && self.operands.iter().all(|operand| operand.is_fixed(wildcards))
    }
}

#[cfg(test)]
#[path = "condition_tests.rs"]
mod tests;
