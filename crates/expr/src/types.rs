//! Types that are known before the evaluation, and the results of operators.

use std::fmt;

use cel::common::ast::{LiteralValue, operators};

/// Type of an expression, if it is certain.
#[expect(clippy::enum_variant_names, reason = "CEL calls the type of types `type`")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    /// Known only during the evaluation.
    Dyn,
    Bool,
    Bytes,
    Double,
    Duration,
    Int,
    List,
    Map,
    Null,
    /// An int or a double, depending on the data.
    Number,
    Optional,
    Quantity,
    String,
    Timestamp,
    Type,
    Uint,
}

use Type::{Bool, Bytes, Double, Duration, Dyn, Int, List, Map, Null, Number, Quantity, String, Timestamp, Uint};

impl Type {
    fn name(self) -> &'static str {
        match self {
            Dyn => "any value",
            Bool => "bool",
            Bytes => "bytes",
            Double => "double",
            Duration => "duration",
            Int => "int",
            List => "list",
            Map => "map",
            Null => "null",
            Number => "number",
            Type::Optional => "optional",
            Quantity => "quantity",
            String => "string",
            Timestamp => "timestamp",
            Type::Type => "type",
            Uint => "uint",
        }
    }

    /// Returns whether the value can have this type.
    pub(crate) fn may_be(self, other: Type) -> bool {
        self == other || matches!((self, other), (Dyn, _) | (_, Dyn) | (Number, Int | Double) | (Int | Double, Number))
    }

    /// Returns whether the value can have one of these types.
    pub(crate) fn may_be_one_of(self, others: &[Type]) -> bool {
        others.iter().any(|other| self.may_be(*other))
    }

    fn is_number(self) -> bool {
        matches!(self, Int | Uint | Double | Number)
    }

    /// Returns the type of a value that comes from one of two expressions.
    pub(crate) fn join(self, other: Type) -> Type {
        if self == other { self } else { Dyn }
    }

    /// Returns the type that all fields of a variable share, or `Dyn` if the type is unknown.
    pub(crate) fn for_fields(variable: &str) -> Type {
        if matches!(variable, "params" | "labels") { String } else { Dyn }
    }

    pub(crate) fn from_literal(literal: &LiteralValue) -> Type {
        match literal {
            LiteralValue::Boolean(_) => Bool,
            LiteralValue::Bytes(_) => Bytes,
            LiteralValue::Double(_) => Double,
            LiteralValue::Int(_) => Int,
            LiteralValue::Null => Null,
            LiteralValue::String(_) => String,
            LiteralValue::UInt(_) => Uint,
        }
    }
}

impl fmt::Display for Type {
    /// Writes the type with its article, as in `an int`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Dyn | Null | Bytes => f.write_str(self.name()),
            Int | Type::Optional => write!(f, "an {}", self.name()),
            _ => write!(f, "a {}", self.name()),
        }
    }
}

/// Returns the symbol of an operator.
pub(crate) fn operator_symbol(operator: &str) -> &str {
    match operator {
        operators::IN => "in",
        operators::INDEX | operators::OPT_INDEX => "[]",
        other => other.trim_matches('_'),
    }
}

/// Returns the type of `left operator right`.
///
/// # Errors
///
/// If the operands never match, returns the problem and a suggestion.
pub(crate) fn infer_binary(operator: &str, left: Type, right: Type) -> Result<Type, std::string::String> {
    let result = match operator {
        operators::ADD => infer_sum(left, right),
        operators::SUBSTRACT => infer_difference(left, right),
        operators::MULTIPLY | operators::DIVIDE => infer_same(&[Int, Uint, Double], left, right),
        operators::MODULO => infer_same(&[Int, Uint], left, right),
        operators::LESS | operators::LESS_EQUALS | operators::GREATER | operators::GREATER_EQUALS => {
            is_ordered(left, right).then_some(Bool)
        }
        operators::EQUALS | operators::NOT_EQUALS => is_equatable(left, right).then_some(Bool),
        operators::IN => right.may_be_one_of(&[List, Map]).then_some(Bool),
        _ => Some(Dyn),
    };
    result.ok_or_else(|| {
        let hint = match (left, right) {
            _ if operator == operators::IN => "",
            (String, other) | (other, String) if operator == operators::ADD && (other.is_number() || other == Bool) => {
                "; write string(...) around the other value"
            }
            (String, Int | Number) | (Int | Number, String) => "; write int(...) around the string",
            (String, Double) | (Double, String) => "; write double(...) around the string",
            (String, Bool) | (Bool, String) => "; write bool(...) around the string",
            (Int, Double) | (Double, Int) => "; write int(...) around the double",
            (Int, Uint) | (Uint, Int) => "; write int(...) around the uint",
            (Quantity, Quantity) => "; quantities have methods: a.isGreaterThan(b), a.isLessThan(b), a.add(b)",
            (String, Duration) | (Duration, String) => "; write duration(...) around the string",
            (String, Quantity) | (Quantity, String) => "; write quantity(...) around the string",
            (String, Timestamp) | (Timestamp, String) => "; write timestamp(...) around the string",
            _ => "",
        };
        format!("`{}` does not take {left} and {right}{hint}", operator_symbol(operator))
    })
}

fn infer_same(types: &[Type], left: Type, right: Type) -> Option<Type> {
    match (left, right) {
        (Int | Number, Double) | (Double, Int | Number) => types.contains(&Double).then_some(Double),
        (Int, Dyn | Number) | (Dyn | Number, Int) => Some(if types.contains(&Double) { Number } else { Int }),
        _ => (left.may_be(right) && left.may_be_one_of(types) && right.may_be_one_of(types))
            .then(|| if left == Dyn { right } else { left }),
    }
}

fn infer_sum(left: Type, right: Type) -> Option<Type> {
    match (left, right) {
        (Timestamp, Duration) | (Duration, Timestamp) => Some(Timestamp),
        // The unknown operand can be a duration or a timestamp.
        (Dyn, Timestamp | Duration) | (Timestamp | Duration, Dyn) => Some(Dyn),
        _ => infer_same(&[Int, Uint, Double, String, Bytes, List, Duration], left, right),
    }
}

fn infer_difference(left: Type, right: Type) -> Option<Type> {
    match (left, right) {
        (Timestamp, Timestamp) => Some(Duration),
        (Timestamp, Duration) => Some(Timestamp),
        (Dyn, Timestamp | Duration) | (Timestamp | Duration, Dyn) => Some(Dyn),
        _ => infer_same(&[Int, Uint, Double, Duration], left, right),
    }
}

fn is_ordered(left: Type, right: Type) -> bool {
    const ORDERED: &[Type] = &[Bool, Int, Uint, Double, String, Bytes, Timestamp, Duration];
    left.is_number() && right.is_number() || infer_same(ORDERED, left, right).is_some()
}

/// Returns whether two types can be compared for equality. Any value can be compared with null, to detect missing values.
fn is_equatable(left: Type, right: Type) -> bool {
    left.may_be(right) || left.is_number() && right.is_number() || left == Null || right == Null
}
