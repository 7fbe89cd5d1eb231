//! Sampling heap profiles of V8, which count the living objects by the stack that has allocated them.

use std::io;

use serde::{Deserialize, de::DeserializeOwned};
use soak_pprof::Frame;

use super::{super::tracker::Snapshot, site_name};

/// Maximum nesting of a message. A profile has two levels for each of up to 128 frames.
const MAX_DEPTH: usize = 300;

#[derive(Deserialize)]
pub(super) struct Sampled {
    profile: Profile,
}

#[derive(Deserialize)]
struct Profile {
    head: Node,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    call_frame: CallFrame,
    self_size: f64,
    children: Vec<Node>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct CallFrame {
    function_name: String,
    url: String,
    /// Line of the start of the function, counted from 0.
    #[serde(default)]
    line_number: i64,
}

impl CallFrame {
    pub(super) fn frame(&self) -> Frame<'_> {
        let function = if self.function_name.is_empty() { "anonymous function" } else { &self.function_name };
        let line = self.line_number.saturating_add(1).try_into().unwrap_or(0);
        Frame { function: function.into(), file: self.url.trim_start_matches("file://").into(), line }
    }
}

/// Parses a message of the debugger, which can be deeper than `serde_json` allows by default.
pub(super) fn parse<T: DeserializeOwned>(message: &str) -> io::Result<T> {
    let mut depth = 0_usize;
    let mut is_string = false;
    let mut is_escaped = false;
    for byte in message.bytes() {
        match byte {
            _ if std::mem::take(&mut is_escaped) => {}
            b'\\' => is_escaped = true,
            b'"' => is_string = !is_string,
            b'{' | b'[' if !is_string => depth += 1,
            b'}' | b']' if !is_string => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > MAX_DEPTH {
            return Err(io::Error::other(format!("the profile has more than {MAX_DEPTH} levels")));
        }
    }
    let mut deserializer = serde_json::Deserializer::from_str(message);
    deserializer.disable_recursion_limit();
    T::deserialize(&mut deserializer).map_err(|error| io::Error::other(format!("the profile is malformed: {error}")))
}

impl Sampled {
    pub(super) fn add_to(&self, snapshot: &mut Snapshot<'_>) {
        self.profile.head.children.iter().for_each(|node| node.add_to(snapshot, &mut Vec::new()));
    }
}

pub(super) fn is_program(file: &str) -> bool {
    !file.is_empty() && !file.starts_with("node:")
}

impl Node {
    /// Adds this node and its children. `frames` are its callers, innermost first.
    fn add_to<'a>(&'a self, snapshot: &mut Snapshot<'_>, frames: &mut Vec<Frame<'a>>) {
        frames.insert(0, self.call_frame.frame());
        if self.self_size > 0.0 {
            let own = frames.iter().find(|frame| is_program(&frame.file));
            snapshot.add_stack(&site_name(own.unwrap_or(&frames[0])), own.is_none(), self.self_size, frames);
        }
        self.children.iter().for_each(|child| child.add_to(snapshot, frames));
        frames.remove(0);
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};
    use serde_json::json;

    use super::*;

    /// Returns a profile with one stack, outermost frame first, in which each frame has allocated 8 bytes.
    fn profile(stack: &[(String, &str)]) -> String {
        let node = |children: String, (name, url): &(String, &str)| {
            let frame = json!({"functionName": name, "url": url, "lineNumber": 6});
            format!(r#"{{"callFrame":{frame},"selfSize":8,"children":[{children}]}}"#)
        };
        let head = node(stack.iter().rev().fold(String::new(), node), &("(root)".into(), ""));
        format!(r#"{{"profile":{{"head":{head},"samples":[]}}}}"#)
    }

    fn read(message: &str) -> io::Result<Snapshot<'static>> {
        let mut snapshot = Snapshot::default();
        parse::<Sampled>(message)?.add_to(&mut snapshot);
        Ok(snapshot)
    }

    #[test]
    fn site_is_innermost_function_of_program() {
        let stack = [("emit", "node:events"), ("", "file:///app/node_modules/lru/index.js"), ("push", "")];
        let snapshot = read(&profile(&stack.map(|(name, url)| (name.to_owned(), url)))).unwrap();
        assert_eq!(
            snapshot.sites(),
            [("anonymous function (lru/index.js:7)", false, 16.0), ("emit (node:events:7)", true, 8.0)]
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 32, ..ProptestConfig::default() })]

        #[test]
        fn deep_profile_is_read_or_named(names in prop::collection::vec(r#"[\]\[{}"\\a]{0,5}"#, 1..200), cut in 1_usize..40) {
            let message = profile(&names.iter().map(|name| (name.clone(), "a.js")).collect::<Vec<_>>());
            match read(&message) {
                Ok(snapshot) => prop_assert_eq!(snapshot.total.to_string(), (8 * names.len()).to_string()),
                Err(error) => prop_assert!(names.len() > 128 && error.to_string().contains("levels"), "{error}"),
            }
            prop_assert!(read(&message[..message.len() - cut]).is_err());
        }
    }
}
