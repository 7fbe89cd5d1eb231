//! Advice as data. A sentence keeps its options apart from its text until it is worded for the author of a run.

use std::fmt;

use heck::ToLowerCamelCase;

/// Way in which a user has written a run, and thus the words that they know.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Author {
    /// A whole spec, by hand or with `kubectl soak init`.
    #[default]
    Run,
    /// The options of `kubectl soak test`.
    Command,
    /// The fields of `spec.test`.
    Manifest,
}

impl Author {
    /// Returns whether the run is a test.
    pub const fn has_test(self) -> bool {
        !matches!(self, Self::Run)
    }

    /// Returns what the author calls the run.
    pub const fn noun(self) -> &'static str {
        if self.has_test() { "test" } else { "run" }
    }
}

/// Option of a test that advice can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "kebab-case")]
#[allow(missing_docs, reason = "`TestSpec` describes them")]
pub enum TestOption {
    Accept,
    AllowMovingTags,
    BasePath,
    Body,
    Container,
    Duration,
    Exclude,
    ExpectStatus,
    Faults,
    HeaderFrom,
    Ignore,
    IgnoreLog,
    Image,
    Include,
    #[strum(serialize = "k6")]
    K6,
    Locust,
    MaxFailureRate,
    MaxLatency,
    Methods,
    NewImage,
    NoSignals,
    #[strum(serialize = "oauth2")]
    Oauth2,
    Openapi,
    Parameter,
    Path,
    Port,
    Rate,
    RecoveryTimeout,
    ReplaceDependency,
    Strict,
    TokenFrom,
    Until,
    Via,
    WorkerLabel,
    Write,
}

impl TestOption {
    /// Returns the name of its field in `spec.test`.
    pub fn field(self) -> String {
        match self {
            Self::ExpectStatus => "expectedStatus".into(),
            Self::HeaderFrom => "headersFrom".into(),
            Self::Parameter => "parameters".into(),
            Self::Path => "paths".into(),
            Self::WorkerLabel => "workerLabels".into(),
            other => <&str>::from(other).to_lower_camel_case(),
        }
    }

    /// Returns the name that an author knows.
    pub fn name(self, author: Author) -> String {
        match author {
            // The command has it only from the annotation of a workload.
            _ if self == Self::Oauth2 => format!("spec.test.{}", self.field()),
            Author::Manifest => format!("spec.test.{}", self.field()),
            Author::Run | Author::Command => format!("--{}", <&str>::from(self)),
        }
    }

    /// Returns the option with a value.
    pub fn set(self, value: impl fmt::Display) -> Advice {
        Advice(vec![Piece::Value(self, value.to_string())])
    }

    /// Returns the option with a list of values.
    pub fn list(self, items: &[impl AsRef<str>]) -> Advice {
        Advice(vec![Piece::List(self, items.iter().map(|item| item.as_ref().to_owned()).collect())])
    }
}

/// Text that can name options. [`advice!`](crate::advice!) joins its pieces.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Advice(Vec<Piece>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Piece {
    Text(String),
    Name(TestOption),
    Value(TestOption, String),
    List(TestOption, Vec<String>),
    /// The word for the run.
    Noun,
}

/// Joins strings, options and other advice.
#[macro_export]
macro_rules! advice {
    ($($piece:expr),+ $(,)?) => {
        $crate::advice::Advice::join([$($crate::advice::Advice::from($piece)),+], "")
    };
}

impl Advice {
    /// Returns the word for the run, which is `test` or `run`.
    pub fn noun() -> Self {
        Self(vec![Piece::Noun])
    }

    /// Returns several pieces of advice with a separator between them.
    pub fn join(all: impl IntoIterator<Item = Self>, separator: &str) -> Self {
        let mut pieces = Vec::new();
        for Self(next) in all {
            if !pieces.is_empty() && !separator.is_empty() {
                pieces.push(Piece::Text(separator.into()));
            }
            pieces.extend(next);
        }
        Self(pieces)
    }

    /// Returns the text in the words of an author.
    pub fn word(&self, author: Author) -> String {
        let word = |piece: &Piece| match (piece, author) {
            (Piece::Text(text), _) => text.clone(),
            (Piece::Noun, _) => author.noun().into(),
            (Piece::Name(option), _) => option.name(author),
            (Piece::Value(option, value), Author::Manifest) => format!("{}: {value}", option.name(author)),
            (Piece::Value(option, value), _) => format!("{} {value}", option.name(author)),
            (Piece::List(option, items), Author::Manifest) => {
                format!("{}: [{}]", option.name(author), items.join(", "))
            }
            (Piece::List(option, items), _) => {
                let quoted: Vec<String> = items.iter().map(|item| crate::text::quote_for_shell(item)).collect();
                format!("{} {}", option.name(author), quoted.join(","))
            }
        };
        self.0.iter().map(word).collect()
    }
}

/// Writes the text for the user of a command.
impl fmt::Display for Advice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.word(Author::Command))
    }
}

impl From<String> for Advice {
    fn from(text: String) -> Self {
        Self(vec![Piece::Text(text)])
    }
}

impl From<&str> for Advice {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<TestOption> for Advice {
    fn from(option: TestOption) -> Self {
        Self(vec![Piece::Name(option)])
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;
    use crate::spec::test::TestOptions;

    #[test]
    fn each_option_has_names_of_command_and_of_spec() {
        let command = <TestOptions as clap::Args>::augment_args(clap::Command::new("test"));
        let sources = [TestOption::K6, TestOption::Locust, TestOption::Openapi, TestOption::Oauth2];
        for option in TestOption::VARIANTS.iter().filter(|option| !sources.contains(option)) {
            let argument = command.get_arguments().find(|it| it.get_long() == Some(option.into()));
            assert_eq!(argument.unwrap().get_id().as_str().to_lower_camel_case(), option.field());
        }
    }

    #[test]
    fn text_of_user_stays_as_it_is() {
        let advice = advice!["health-monitor has --port; use ", TestOption::Faults.list(&["all", "-kill"])];
        assert_eq!(advice.word(Author::Command), "health-monitor has --port; use --faults all,-kill");
        assert_eq!(advice.word(Author::Manifest), "health-monitor has --port; use spec.test.faults: [all, -kill]");
    }
}
