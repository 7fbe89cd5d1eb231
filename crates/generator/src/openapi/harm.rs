//! Recognizes operations that end a session or the process. A load that sent them would stop the service, and the run would blame it.
//!
//! An operation says so if a segment of its path or its ID is only such a command, or if its summary starts with one.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use soak_api::text;

/// Words that only qualify a command, as in `forceLogoutUser` or `shutdown-now`.
const FILLERS: [&str; 27] = [
    "all",
    "app",
    "application",
    "current",
    "do",
    "force",
    "get",
    "graceful",
    "html",
    "json",
    "me",
    "now",
    "oidc",
    "php",
    "post",
    "process",
    "saml",
    "server",
    "service",
    "single",
    "sso",
    "system",
    "the",
    "trigger",
    "user",
    "using",
    "v1",
];
/// Length of the start of a text that is read, in bytes.
pub(super) const MAX_TEXT: usize = 200;

/// Thing that an operation ends.
struct Harm {
    reason: &'static str,
    /// Names without their separators.
    commands: &'static [&'static str],
    /// Commands that are also the names of resources, as in `/stop/{id}`. They only count at the end of a path.
    nouns: &'static [&'static str],
    /// Pattern for the start of a summary in lowercase words.
    summary: Regex,
}

static HARMS: LazyLock<[Harm; 2]> = LazyLock::new(|| {
    let start = |patterns: &[&str]| {
        // The object of a verb has no preposition, unlike `Restart policy of the service`.
        let object = r"((the|a|an|this|all|your|my|current|active)( \w+){0,2} |users?( s)? )?";
        let pattern = patterns.join("|").replace("{object}", object);
        let subject = r"((this|the) (endpoint|operation|api|method|route|call) )?(will |used to )?(\w+ly )?";
        Regex::new(&format!(r"^{subject}({pattern})\b")).expect("the pattern is constant")
    };
    [
        Harm {
            reason: "it seems to end the session",
            commands: &["logout", "logoff", "signout", "signoff", "endsession", "revoke", "revoketoken"],
            nouns: &[],
            summary: start(&[
                r"(log|sign)s? {object}(out|off)",
                r"logout($| (the|a|all|current|user))",
                r"(end|terminate|invalidate|destroy|close|revoke|delete|clear)s? {object}sessions?",
            ]),
        },
        Harm {
            reason: "it seems to end the process",
            commands: &[
                "shutdown",
                "poweroff",
                "reboot",
                "restart",
                "halt",
                "terminate",
                "kill",
                "die",
                "exit",
                "quit",
                "quitquitquit",
                "abortabortabort",
                "panic",
            ],
            nouns: &["stop", "crash"],
            summary: start(&[
                r"(shut|power)s? {object}(down|off)",
                r"(cause|trigger|initiate)s? {object}(panic|crash|shutdown)$",
                r"shutdown$",
                r"(stop|shutdown|terminate|kill|crashe?|end|exit|quit|halt|restart|reboot)s? {object}(process|server|application|app|service|instance|daemon)",
            ]),
        },
    ]
});

/// Returns why an operation must not be sent. `fields` are those of the operation.
pub(super) fn find(path: &str, fields: &Value) -> Option<&'static str> {
    let read = |field: &str| text::head(fields[field].as_str().unwrap_or_default(), MAX_TEXT);
    let segments: Vec<String> = path.split(['/', ':']).filter(|it| !it.is_empty()).map(to_command).collect();
    let id = to_command(read("operationId"));
    let sentences = ["summary", "description"]
        .map(|field| words(read(field).split(['.', '\n']).next().unwrap_or_default()).join(" "));
    let applies = |harm: &&Harm| {
        segments.iter().chain([&id]).any(|name| harm.commands.contains(&name.as_str()))
            || segments.last().is_some_and(|name| harm.nouns.contains(&name.as_str()))
            || sentences.iter().any(|sentence| harm.summary.is_match(sentence))
    };
    HARMS.iter().find(applies).map(|harm| harm.reason)
}

/// Returns a name without separators and fillers. A parameter is no command.
fn to_command(name: &str) -> String {
    if name.starts_with('{') {
        return String::new();
    }
    words(text::head(name, MAX_TEXT)).into_iter().filter(|word| !FILLERS.contains(&word.as_str())).collect()
}

/// Returns the words of a sentence or of a name in any style, in lowercase.
pub(super) fn words(text: &str) -> Vec<String> {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("[A-Z]?[a-z][a-z0-9]*|[A-Z0-9]+").expect("the pattern is constant"));
    WORD.find_iter(text).map(|word| word.as_str().to_ascii_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn commands_in_paths_ids_and_summaries_are_found() {
        let paths = "/logout /api/v1/auth/signOut /oauth2/sign_out /logout/all /connect/endsession /user/log-off.php /-/quit /panic \
                     /quitquitquit /actuator/shutdown /admin/shutdown-now /exit/{code} /v1/system:restart /stop /debug/crash";
        for path in paths.split(' ') {
            assert!(find(path, &json!({})).is_some(), "{path}");
        }
        for (field, text) in [
            ("operationId", "logoutUserUsingGET"),
            ("operationId", "shut_down_server"),
            ("summary", "Logs out current logged in user session"),
            ("summary", "Ends the session of the caller"),
            ("summary", "Gracefully stops the HTTP server."),
            ("summary", "Shuts the node down"),
            ("description", "crashes the process with exit code 255"),
            ("description", "This endpoint will sign the user out. It needs no body."),
        ] {
            assert!(find("/bye", &json!({field: text})).is_some(), "{text}");
        }
    }

    #[test]
    fn operations_that_only_read_about_such_things_are_kept() {
        for (path, id, summary) in [
            ("/stops", "listStops", "Stops near a position"),
            ("/stop/{id}", "getStop", "Get a stop"),
            ("/crash-reports", "getCrashReports", "Crash reports of the app"),
            ("/users/{id}/logout-history", "logoutHistory", "Logout history"),
            ("/exit-nodes", "", "List the exit nodes"),
            ("/sessions", "getSessions", "Returns the sessions that a logout would end"),
            ("/policies/{restart}", "getRestartPolicy", "Restart policy of the service"),
            ("/logs", "", "Logs of the server"),
            ("/skills", "", "End points of the service"),
        ] {
            assert_eq!(find(path, &json!({"operationId": id, "summary": summary})), None, "{path}");
        }
    }
}
