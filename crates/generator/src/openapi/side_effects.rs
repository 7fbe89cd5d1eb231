//! Recognizes operations that dump or profile the process, and those that delete data. A load must not send them many times each second.

use serde_json::Value;

use super::harm::{MAX_TEXT, words};
use soak_api::text;

const DUMPS: &str = "it seems to write a dump or a profile of the process";
const DELETES: &str = "it seems to delete something";

/// Names of dumps and profiles without their separators. A plain `profile` is usually that of a user.
const DIAGNOSTICS: [&str; 20] = [
    "coredump",
    "cpuprofile",
    "cpuprofiler",
    "debugprofile",
    "debugtrace",
    "dumpheap",
    "dumpthreads",
    "flamegraph",
    "flightrecorder",
    "gcdump",
    "heapdump",
    "heapprofile",
    "heapsnapshot",
    "jfr",
    "memorydump",
    "memoryprofile",
    "pprof",
    "profiler",
    "stackdump",
    "threaddump",
];
/// Verbs that say that an operation deletes, at either end of a name.
const VERBS: [&str; 11] =
    ["clear", "delete", "destroy", "erase", "evict", "flush", "invalidate", "purge", "remove", "truncate", "wipe"];
/// Verbs that also start the names of things, as in `drop-offs`. They only count alone, or at the start of a summary.
const WEAK_VERBS: [&str; 4] = ["cleanup", "drop", "flushall", "reset"];
/// Words that can precede the verb of a summary.
const PREAMBLE: [&str; 9] = ["api", "call", "endpoint", "method", "operation", "the", "this", "will", "permanently"];

/// Returns why a load shouldn't send an operation. `fields` are those of the operation.
pub(super) fn find(path: &str, fields: &Value) -> Option<&'static str> {
    let read = |field: &str| text::head(fields[field].as_str().unwrap_or_default(), MAX_TEXT);
    let segments = text::head(path, MAX_TEXT).split(['/', ':']).filter(|it| !it.starts_with('{'));
    let segments: Vec<Vec<String>> = segments.map(words).collect();
    let id = words(read("operationId"));
    let sentences = ["summary", "description"].map(|it| words(read(it).split(['.', '\n']).next().unwrap_or_default()));
    let is_dump = segments.last().is_some_and(|last| *last == ["dump"]);
    if is_dump || [&segments.concat(), &id].into_iter().chain(&sentences).any(|it| names_diagnostic(it)) {
        return Some(DUMPS);
    }
    let is_verb = |word: Option<&String>| word.is_some_and(|word| VERBS.contains(&word.as_str()));
    let is_command = |name: &Vec<String>| {
        is_verb(name.first()) || is_verb(name.last()) || WEAK_VERBS.contains(&name.concat().as_str())
    };
    let deletes = segments.iter().any(is_command) || is_verb(id.first()) || sentences.iter().any(|it| says_delete(it));
    deletes.then_some(DELETES)
}

/// Returns whether one word, or two in a row, name a dump or a profile.
fn names_diagnostic(words: &[String]) -> bool {
    let mut names = words.iter().cloned().chain(words.windows(2).map(<[String]>::concat));
    names.any(|name| DIAGNOSTICS.contains(&name.as_str()))
}

fn says_delete(sentence: &[String]) -> bool {
    let mut rest = sentence.iter().map(String::as_str).skip_while(|word| PREAMBLE.contains(word));
    let (Some(first), next) = (rest.next(), rest.next()) else { return false };
    let is_form_of = |verb: &&str| first.strip_prefix(verb).is_some_and(|end| ["", "s", "es"].contains(&end));
    let has_object = next.is_some_and(|word| ["a", "all", "an", "the"].contains(&word));
    VERBS.iter().any(is_form_of) || has_object && WEAK_VERBS.iter().any(is_form_of)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn dumps_profiles_and_deletions_are_found() {
        for (path, id, summary, expected) in [
            ("/actuator/heapdump", "", "", DUMPS),
            ("/actuator/threaddump", "", "", DUMPS),
            ("/debug/pprof/profile", "", "", DUMPS),
            ("/debug/profile", "", "", DUMPS),
            ("/admin/heap-snapshot", "", "", DUMPS),
            ("/dump", "", "", DUMPS),
            ("/diagnostics", "getCpuProfile", "", DUMPS),
            ("/diagnostics", "", "Writes a heap dump", DUMPS),
            ("/cache/clear", "", "", DELETES),
            ("/cache-flush", "", "", DELETES),
            ("/users/{id}/delete", "", "", DELETES),
            ("/db/reset", "", "", DELETES),
            ("/v1/jobs:purge", "", "", DELETES),
            ("/old", "removeExpiredUsingGET", "", DELETES),
            ("/old", "", "This endpoint flushes the queue", DELETES),
            ("/old", "", "Drops all tables", DELETES),
        ] {
            assert_eq!(find(path, &json!({"operationId": id, "summary": summary})), Some(expected), "{path}");
        }
    }

    #[test]
    fn operations_that_only_read_are_kept() {
        for (path, id, summary) in [
            ("/users/{id}/profile", "getProfile", "Returns the profile of a user"),
            ("/profiles", "listProfiles", "Profiles"),
            ("/drop-offs", "dropOffs", "Drop off locations"),
            ("/deleted-items", "listDeleted", "Deleted items"),
            ("/jobs/{delete}", "getDeleteStatus", "Returns the jobs that delete data"),
            ("/clearances", "", "Clearance sales"),
            ("/dump/sites", "", "Reset tokens that are pending"),
        ] {
            assert_eq!(find(path, &json!({"operationId": id, "summary": summary})), None, "{path}");
        }
    }
}
