//! Parsing of CEL, with limits for hostile input.
//!
//! `cel` has two parsers. Only the generated one supports the macros of extensions, but all threads share one lock while it decides between
//! rules of the grammar. Invalid or ambiguous input makes these decisions slow, so the other parser checks the input first.

use std::{iter, panic::catch_unwind, sync::LazyLock};

use cel::{
    common::ast::{IdedExpr, SourceInfo},
    parser::{
        ParseErrors, PrattParser,
        pratt_parser::{Lexer, TokenKind},
    },
};
use regex::Regex;

use super::{
    ExprError, MAX_DEPTH,
    error::{Quoted, SourceLocation},
    program::internal_error,
    scan::{ScanEnd, scan},
};
use crate::library::environment::ENVIRONMENT;

/// Maximum number of consecutive operators and selections that the recursive parsers receive. The parsed expression is limited to
/// [`MAX_DEPTH`].
const MAX_CHAIN: usize = 4 * MAX_DEPTH;
/// Maximum number of characters of a parser message that an error contains.
const MAX_MESSAGE_CHARS: usize = 160;

/// String or bytes as the grammar of the generated parser defines them.
static STRING: LazyLock<Regex> = LazyLock::new(|| {
    let escape = r#"\\([abfnrtv"'\\?`]|[xX][[:xdigit:]]{2}|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|[0-3][0-7]{2})"#;
    let [double, single] = ['"', '\''].map(|quote| {
        let escaped = format!(r"{quote}({escape}|[^\\{quote}\n\r])*{quote}|{quote}{{3}}({escape}|[^\\])*{quote}{{3}}");
        format!(r"{escaped}|[rR]{quote}[^{quote}\n\r]*{quote}|[rR]{quote}{{3}}(?s:.*){quote}{{3}}")
    });
    Regex::new(&format!("^[bB]?({double}|{single})$")).expect("the pattern is valid")
});

/// Returns the tree of an expression, and the locations of its nodes.
pub(super) fn parse(source: &str) -> Result<(IdedExpr, SourceInfo), ExprError> {
    if source.trim().is_empty() {
        return Err(syntax_error(source, SourceLocation::UNKNOWN, "the expression is empty"));
    }
    let scanned = scan(source);
    if let ScanEnd::Brace(at) = scanned.end {
        return Err(syntax_error(source, SourceLocation::after(&source[..at]), "`}` has no opening `{`"));
    }
    if scanned.depth > MAX_DEPTH || scanned.chain > MAX_CHAIN {
        return Err(ExprError::TooDeep { expression: Quoted::new(source) });
    }
    let parse = || {
        let checker = PrattParser::new().enable_optional_syntax(true).enable_ident_escape_syntax(true);
        checker.parse(source).map_err(|errors| explain_first_error(source, &errors))?;
        check_tokens(source)?;
        let parser = ENVIRONMENT.parser().enable_ident_escape_syntax(true);
        parser.parse_with_source_info(source).map_err(|errors| explain_first_error(source, &errors))
    };
    // A parser can find more levels than the scan, and it can panic. Neither must end the process.
    soak_api::limits::with_parser_stack(|| catch_unwind(parse)).map_err(|_| internal_error(source))?
}

/// Rejects tokens that would make the generated parser slow.
fn check_tokens(source: &str) -> Result<(), ExprError> {
    let mut lexer = Lexer::new(source);
    let mut previous = [TokenKind::TokEnd; 3];
    for token in iter::repeat_with(|| lexer.lex()) {
        let text = source.get(token.start..token.end).unwrap_or_default();
        // After a name, as in `steps.load-2.outputs`, a minus is not a sign.
        let is_after_signed_number = matches!(previous, [first, TokenKind::TokMinus, TokenKind::TokInt | TokenKind::TokFloat] if first != TokenKind::TokIdent);
        let problem = match token.kind {
            TokenKind::TokEnd | TokenKind::TokError => break,
            // The generated parser would read the rest of an invalid string or comment as code.
            _ if text.contains(['\0', char::MAX]) => "unexpected character",
            TokenKind::TokString | TokenKind::TokBytes if !STRING.is_match(text) => {
                "a string has a line break, an invalid prefix or an invalid escape sequence"
            }
            // In `-1[...]`, the sign can belong to the number or to the whole term, so the parser would first read the whole term.
            TokenKind::TokDot | TokenKind::TokLeftBracket if is_after_signed_number => {
                "a number has no fields, methods or items"
            }
            TokenKind::TokWhitespace | TokenKind::TokComment => continue,
            kind => {
                previous = [previous[1], previous[2], kind];
                continue;
            }
        };
        return Err(syntax_error(
            source,
            SourceLocation::after(source.get(..token.start).unwrap_or_default()),
            problem,
        ));
    }
    Ok(())
}

/// Returns the first error of a parser, with a suggestion for common mistakes.
fn explain_first_error(source: &str, errors: &ParseErrors) -> ExprError {
    let Some(first) = errors.errors.first() else { return internal_error(source) };
    if first.msg.contains("recursion") {
        return ExprError::TooDeep { expression: Quoted::new(source) };
    }
    let [line, column] = [first.pos.0, first.pos.1].map(|it| usize::try_from(it - 1).unwrap_or_default());
    let line_start: usize = source.split_inclusive('\n').take(line).map(str::len).sum();
    let (before, rest) = source.split_at(source.floor_char_boundary(line_start + column));
    let message = first.msg.trim_start_matches("Syntax error: ");
    let problem = match rest.trim_end().chars().next() {
        None => "the expression is incomplete",
        Some('=') if !rest.starts_with("==") && !rest.starts_with("=>") && !before.ends_with('=') => {
            "to compare, write `==`"
        }
        Some('$') => "write expressions without `${...}` here",
        Some(_) if message.starts_with("unexpected single") => "write `&&` for and, `||` for or",
        Some(_) if message.starts_with("unterminated string") => "a string is not closed",
        Some(_) if message.starts_with("unable to unescape") => {
            r"a string has an invalid escape sequence; write `\\`, or a raw string such as r'\d+'"
        }
        // The rest is a list of tokens.
        Some(_) => message.split(" expecting ").next().unwrap_or(message),
    };
    syntax_error(source, SourceLocation::after(before), problem)
}

fn syntax_error(source: &str, location: SourceLocation, problem: &str) -> ExprError {
    let problem = problem.chars().take(MAX_MESSAGE_CHARS).collect();
    ExprError::Syntax { expression: Quoted::new(source), location, problem }
}
