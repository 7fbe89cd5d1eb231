//! Regular expressions, and the cost of compiling and using them.

use std::{convert::Infallible, fmt::Display};

use cel::ExecutionError;
use regex::{Regex, RegexBuilder};
use regex_syntax::{
    ast::{self, Ast, ClassSetItem, Flag},
    hir::{Hir, HirKind},
};

use crate::{error::Quoted, meter};

/// Maximum memory of a compiled regular expression in bytes.
const REGEX_BYTES: usize = 256 * 1024;
/// Maximum length of a regular expression in bytes. Each class such as `\w` takes kilobytes before [`REGEX_BYTES`] applies.
const MAX_PATTERN_BYTES: usize = 1_024;
/// Maximum number of capture groups. A search needs memory for each group in each state.
const MAX_GROUPS: usize = 32;
/// Number of states per charged read. A search costs one read of the string for each group of this size.
const STATES_PER_READ: usize = 4;
/// Cost of a large class of characters in a pattern that ignores case. The compiler looks up each of up to a million characters.
const LARGE_CLASS_COST: u64 = 30_000;

/// Compiled regular expression.
pub(crate) struct Pattern {
    regex: Regex,
    states: usize,
}

impl Pattern {
    pub(crate) fn compile(function: &str, pattern: &str) -> Result<Self, ExecutionError> {
        let failed = |problem| ExecutionError::function_error(function, problem);
        let Ok(cost) = ast::visit(&parse(pattern).map_err(failed)?, CompileCost::default());
        meter::spend(cost)?;
        let regex = RegexBuilder::new(pattern).size_limit(REGEX_BYTES).dfa_size_limit(REGEX_BYTES).build();
        let regex = regex.map_err(|error| failed(describe(pattern, &error)))?;
        if regex.captures_len() > MAX_GROUPS + 1 {
            return Err(failed(format!(
                "the pattern must have at most {MAX_GROUPS} capture groups; use (?:...) instead"
            )));
        }
        Ok(Self { regex, states: regex_syntax::parse(pattern).map_or(usize::MAX, |tree| count_states(&tree)) })
    }

    /// Charges for a search in a string of this length. In the worst case, the search visits each state for each byte.
    pub(crate) fn charge(&self, bytes: usize) -> Result<&Regex, ExecutionError> {
        meter::spend_bytes(bytes.saturating_mul(self.states.div_ceil(STATES_PER_READ)))?;
        Ok(&self.regex)
    }
}

/// Checks the syntax of a pattern. Unlike its compilation, this is always fast.
pub(crate) fn parse(pattern: &str) -> Result<Ast, String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(format!("the pattern must have at most {MAX_PATTERN_BYTES} bytes"));
    }
    ast::parse::Parser::new().parse(pattern).map_err(|error| describe(pattern, &error))
}

fn describe(pattern: &str, error: &impl Display) -> String {
    let error = error.to_string();
    // The other lines show the pattern.
    let problem = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
    format!("`{}` is not a valid regular expression (RE2 syntax): {problem}", Quoted::new(pattern))
}

#[derive(Default)]
struct CompileCost {
    ignores_case: bool,
    large_classes: u64,
}

impl ast::Visitor for CompileCost {
    type Output = u64;
    type Err = Infallible;

    fn finish(self) -> Result<u64, Infallible> {
        Ok(meter::REGEX_COST + if self.ignores_case { LARGE_CLASS_COST * self.large_classes } else { 0 })
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), Infallible> {
        let flags = match node {
            Ast::Flags(set) => Some(&set.flags),
            Ast::Group(group) => group.flags(),
            _ => None,
        };
        self.ignores_case |= flags.is_some_and(|flags| flags.flag_state(Flag::CaseInsensitive) == Some(true));
        self.large_classes += u64::from(matches!(node, Ast::ClassUnicode(_)));
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        self.large_classes += u64::from(match item {
            ClassSetItem::Unicode(_) | ClassSetItem::Perl(_) | ClassSetItem::Bracketed(_) => true,
            ClassSetItem::Ascii(class) => class.negated,
            ClassSetItem::Range(range) => !range.end.c.is_ascii(),
            ClassSetItem::Empty(_) | ClassSetItem::Literal(_) | ClassSetItem::Union(_) => false,
        });
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ast::ClassSetBinaryOp) -> Result<(), Infallible> {
        self.large_classes += 1;
        Ok(())
    }
}

/// Estimates the number of states of a regular expression. `a{100}` has as many states as 100 letters.
fn count_states(tree: &Hir) -> usize {
    match tree.kind() {
        HirKind::Empty | HirKind::Class(_) | HirKind::Look(_) => 1,
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Capture(group) => count_states(&group.sub).saturating_add(1),
        HirKind::Repetition(repetition) => {
            let copies = repetition.max.unwrap_or(repetition.min).max(1) as usize;
            count_states(&repetition.sub).saturating_mul(copies).saturating_add(1)
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(count_states).fold(0, usize::saturating_add)
        }
    }
}
