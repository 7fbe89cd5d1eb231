//! Classifies errors from the API server. No other module parses their messages.

use kube::core::Status;

use soak_api::{Reason, limits, text};

/// Maximum length of the message of a failure in bytes. Failures are stored and copied, and a hostile server can return megabytes.
const MAX_MESSAGE: usize = 4_096;

/// Start of the message for a response with the status 403 that is not from the API server.
const GATEWAY_DENIAL: &str = "a gateway in front of the API server denied the request";

/// Class of a failed request. The classes require different reactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Class {
    /// Temporary failure of the server, the network or the endpoint of a webhook. A retry may succeed.
    Transient,
    /// Another client has changed the object. The operator must read it again.
    Conflict,
    /// An object with this name already exists.
    AlreadyExists,
    /// The object, its namespace or its kind does not exist.
    NotFound,
    /// The user lacks a permission.
    Forbidden,
    /// The operator lacks the permission to impersonate the service account.
    ImpersonationDenied,
    /// The service account of a pod does not exist.
    AccountMissing,
    /// The request exceeds a quota, which may become available again.
    QuotaExceeded,
    /// The namespace is being deleted, so nothing can be created in it.
    NamespaceTerminating,
    /// Pod Security admission has rejected the pod. The message contains the required level.
    PodSecurity,
    /// A webhook or an admission policy has rejected the request.
    AdmissionDenied,
    /// A required webhook does not respond.
    WebhookUnavailable,
    /// The object or the request is invalid.
    Invalid,
    /// The objects exceed the share that their namespace has of the operator's memory.
    OutOfMemory,
    /// Other failure.
    Other,
}

impl Class {
    /// Returns the machine-readable reason for conditions, failures and metrics.
    pub const fn reason(self) -> Reason {
        match self {
            Self::Transient => Reason::ServerUnavailable,
            Self::Conflict => Reason::Conflict,
            Self::AlreadyExists => Reason::AlreadyExists,
            Self::NotFound => Reason::NotFound,
            Self::Forbidden => Reason::PermissionDenied,
            Self::ImpersonationDenied => Reason::ImpersonationDenied,
            Self::AccountMissing => Reason::ServiceAccountNotFound,
            Self::QuotaExceeded => Reason::QuotaExceeded,
            Self::NamespaceTerminating => Reason::NamespaceTerminating,
            Self::PodSecurity => Reason::PodSecurity,
            Self::AdmissionDenied => Reason::AdmissionDenied,
            Self::WebhookUnavailable => Reason::WebhookUnavailable,
            Self::Invalid => Reason::Invalid,
            Self::OutOfMemory => Reason::OutOfMemory,
            Self::Other => Reason::ServerError,
        }
    }

    /// Returns whether a retry may succeed without a change of the spec or the permissions.
    pub const fn is_transient(self) -> bool {
        matches!(self, Self::Transient | Self::Conflict) || self.is_temporary_rejection()
    }

    /// Returns whether the server can accept the same request later, for example after other pods have finished.
    pub const fn is_temporary_rejection(self) -> bool {
        matches!(self, Self::QuotaExceeded | Self::WebhookUnavailable)
    }
}

/// Failed request to an API server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ApiFailure {
    /// Class of the failure.
    pub class: Class,
    /// Human-readable cause.
    pub message: String,
    /// Whether the server may have executed the request.
    pub ambiguous: bool,
}

impl ApiFailure {
    /// Returns whether the end of the message is missing.
    pub fn is_shortened(&self) -> bool {
        self.message.ends_with('…')
    }

    /// Creates a failure of a request that the server has not executed.
    pub fn definite(class: Class, message: impl Into<String>) -> Self {
        Self { class, message: message.into(), ambiguous: false }
    }

    /// Returns whether a gateway in front of the API server has denied the request.
    pub fn is_gateway_denial(&self) -> bool {
        self.message.starts_with(GATEWAY_DENIAL)
    }

    /// Returns whether the object, its namespace or its kind does not exist.
    pub fn is_not_found(&self) -> bool {
        self.class == Class::NotFound
    }
}

impl From<kube::Error> for ApiFailure {
    fn from(error: kube::Error) -> Self {
        classify(&error)
    }
}

/// The API server has not responded in time.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the API server did not respond within {0} s")]
pub struct DeadlineExceeded(pub u64);

/// Classifies an error of the client.
pub fn classify(error: &kube::Error) -> ApiFailure {
    shorten(classify_error(error))
}

/// Classifies a status from a response or a watch.
pub fn classify_status(status: &Status) -> ApiFailure {
    shorten(classify_response(status))
}

fn shorten(mut failure: ApiFailure) -> ApiFailure {
    failure.message = text::cut(&failure.message, MAX_MESSAGE);
    failure
}

fn classify_error(error: &kube::Error) -> ApiFailure {
    use kube::error::DiscoveryError;
    match error {
        kube::Error::Api(status) => classify_response(status),
        kube::Error::Discovery(
            DiscoveryError::MissingKind(_) | DiscoveryError::MissingApiGroup(_) | DiscoveryError::EmptyApiGroup(_),
        ) => ApiFailure::definite(Class::NotFound, error.to_string()),
        kube::Error::Discovery(_) | kube::Error::BuildRequest(_) | kube::Error::HttpError(_) => {
            ApiFailure::definite(Class::Invalid, error.to_string())
        }
        _ if limits::is_too_large(error) => ApiFailure {
            class: Class::Invalid,
            message: format!("the response of the API server is too large: {}", root_cause(error)),
            ambiguous: true,
        },
        // The server can't have received a request without a connection. After other errors, it may have executed the request.
        _ => ApiFailure {
            class: Class::Transient,
            message: describe_transport_error(error),
            ambiguous: !is_connection_error(error),
        },
    }
}

fn classify_response(status: &Status) -> ApiFailure {
    let text = &match explanation(status) {
        message if message.trim().is_empty() => format!("the API server responded with status {}", status.code),
        message => remove_object(message),
    };
    let definite = |class| ApiFailure::definite(class, text.clone());
    // The API server reports a failed webhook as an internal error. It has not stored anything.
    if text.contains("failed calling webhook") || text.contains("failed to call webhook") {
        return definite(Class::WebhookUnavailable);
    }
    // The operator's own policy stands for the schema of runs.
    if status.code == 422 && text.contains("ValidatingAdmissionPolicy 'soakruns.soak.dev'") {
        return definite(Class::Invalid);
    }
    if text.contains("admission webhook") && text.contains("denied the request")
        || text.contains("ValidatingAdmissionPolicy")
    {
        return definite(Class::AdmissionDenied);
    }
    if status.is_already_exists() {
        return definite(Class::AlreadyExists);
    }
    if status.is_forbidden() {
        return classify_forbidden(status);
    }
    if status.is_not_found() {
        return definite(Class::NotFound);
    }
    if status.is_conflict() {
        return definite(Class::Conflict);
    }
    // Responses of proxies and for unknown API groups contain only a status code. The `is_` methods of kube 5.0 don't consider the code.
    match status.code {
        403 => classify_forbidden(status),
        404 => definite(Class::NotFound),
        409 | 410 => definite(Class::Conflict),
        400 | 405 | 413 | 415 | 422 => definite(Class::Invalid),
        // The server has rejected the request before it executed it, because of rate limits or because the operator's credentials are
        // being rotated.
        401 | 429 => definite(Class::Transient),
        // Response of server-side apply if the schema doesn't contain a field.
        500 if text.contains("failed to create typed patch object") => definite(Class::Invalid),
        500..=599 => ApiFailure { class: Class::Transient, message: text.clone(), ambiguous: true },
        _ => definite(Class::Other),
    }
}

/// Returns the message of a status. Adds the possible causes if a JSON patch can't be applied, which the server doesn't name.
fn explanation(status: &Status) -> &str {
    if status.code == 422 && status.message == "the server rejected our request due to an error in our request" {
        return "the JSON patch can't be applied: a path does not exist, or a `test` operation failed";
    }
    &status.message
}

/// Removes the object from the error for an invalid patch. It can contain the data of a Secret.
fn remove_object(message: &str) -> String {
    const OBJECT: &str = "patch: Invalid value: \"";
    let Some(start) = message.find(OBJECT) else { return message.to_owned() };
    let end = message.rfind("\": ").map_or(message.len(), |end| end + "\": ".len());
    let start = start + "patch: ".len();
    format!("{}{}", &message[..start], message.get(end.max(start)..).unwrap_or_default())
}

fn classify_forbidden(status: &Status) -> ApiFailure {
    let text = &status.message;
    let cause = |word: &str| {
        status.details.as_ref().is_some_and(|details| details.causes.iter().any(|cause| cause.reason == word))
    };
    let class = if cause("NamespaceTerminating") || text.contains("because it is being terminated") {
        Class::NamespaceTerminating
    } else if text.contains("exceeded quota") || text.contains("status unknown for quota") {
        Class::QuotaExceeded
    } else if text.contains("violates PodSecurity") {
        Class::PodSecurity
    } else if text.contains("error looking up service account") {
        Class::AccountMissing
    } else if text.contains("cannot impersonate") {
        Class::ImpersonationDenied
    } else if text.contains("\" cannot ") || text.contains("attempting to grant") || text.contains("cannot set ") {
        Class::Forbidden
    } else if text.contains("failed quota")
        || text.contains("is forbidden: [")
        || text.contains("minimum ")
        || text.contains("maximum ")
    {
        // Caused by a LimitRange, or by a quota that requires limits.
        Class::Invalid
    } else if text.contains(" is forbidden: ") {
        Class::AdmissionDenied
    } else {
        // The response is not from the API server. As with the status 401, the credentials may be accepted later.
        return ApiFailure::definite(Class::Transient, format!("{GATEWAY_DENIAL}: {text}"));
    };
    let message = match class {
        Class::Forbidden => describe_denial(text).unwrap_or_else(|| text.clone()),
        Class::ImpersonationDenied => text_between(text, "in the namespace \"", "\"").map_or_else(
            || text.clone(),
            |it| format!("the operator cannot impersonate service accounts in namespace {it}; add the namespace to the chart value rbac.tenantNamespaces"),
        ),
        _ => text.clone(),
    };
    ApiFailure::definite(class, message)
}

/// Converts an RBAC error to a message that names the account, the missing permission and the solution.
fn describe_denial(text: &str) -> Option<String> {
    let user = text_between(text, "User \"", "\"")?;
    let verb = text_between(text, " cannot ", " ")?;
    let resource = text_between(text, "resource \"", "\"")?;
    let group = text_between(text, "API group \"", "\"").unwrap_or_default();
    let (place, role) = match text_between(text, "in the namespace \"", "\"") {
        Some(namespace) => (format!("in namespace {namespace}"), "Role"),
        None => ("in the whole cluster".to_owned(), "ClusterRole"),
    };
    let account = user
        .strip_prefix("system:serviceaccount:")
        .map_or_else(|| format!("user {user}"), |rest| format!("service account {}", rest.replacen(':', "/", 1)));
    let resource = if group.is_empty() { resource.to_owned() } else { format!("{resource}.{group}") };
    Some(format!("{account} cannot {verb} {resource} {place}; grant this permission with a {role}"))
}

fn text_between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    let rest = &text[text.find(before)? + before.len()..];
    Some(&rest[..rest.find(after)?])
}

fn is_connection_error(error: &kube::Error) -> bool {
    let mut source: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(current) = source {
        if current.downcast_ref::<std::io::Error>().is_some_and(|io| io.kind() == std::io::ErrorKind::ConnectionRefused)
            || current.to_string().contains("client error (Connect)")
        {
            return true;
        }
        source = current.source();
    }
    false
}

fn describe_transport_error(error: &kube::Error) -> String {
    const PREFIX: &str = "failed to get a response from the API server: ";
    let cause = root_cause(error).to_string();
    if cause.contains("close_notify") {
        return format!("{PREFIX}the connection was closed");
    }
    // The cause can be the failure of the request that confirms the identity of the cluster.
    format!("{PREFIX}{}", cause.trim_start_matches(PREFIX))
}

fn root_cause(error: &kube::Error) -> &(dyn std::error::Error + 'static) {
    let mut innermost: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(code: u16, reason: &str, message: &str) -> ApiFailure {
        classify_status(&Status::failure(message, reason).with_code(code))
    }

    #[test]
    fn forbidden_responses_are_classified_by_cause() {
        for (message, class) in [
            (
                r#"pods "x" is forbidden: exceeded quota: q, requested: pods=1, used: pods=1, limited: pods=1"#,
                Class::QuotaExceeded,
            ),
            (
                r#"pods "x" is forbidden: unable to create new content in namespace n because it is being terminated"#,
                Class::NamespaceTerminating,
            ),
            (
                r#"pods "x" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot != true"#,
                Class::PodSecurity,
            ),
            (
                r#"pods "x" is forbidden: error looking up service account n/sa: serviceaccount "sa" not found"#,
                Class::AccountMissing,
            ),
            (r#"pods "x" is forbidden: failed quota: must specify limits.cpu"#, Class::Invalid),
            (
                r#"serviceaccounts "sa" is forbidden: User "op" cannot impersonate resource "serviceaccounts" in API group "" in the namespace "n""#,
                Class::ImpersonationDenied,
            ),
            (r#"admission webhook "w" denied the request: no"#, Class::AdmissionDenied),
            (r#"pods "x" is forbidden: no PriorityClass with name p was found"#, Class::AdmissionDenied),
            ("Access denied", Class::Transient),
        ] {
            let failure = status(403, "Forbidden", message);
            assert_eq!((failure.class, failure.ambiguous), (class, false), "{message}");
        }
    }

    #[test]
    fn permission_error_names_account_verb_resource_and_namespace() {
        let text = r#"pods is forbidden: User "system:serviceaccount:team:soak" cannot create resource "deployments" in API group "apps" in the namespace "other""#;
        let failure = status(403, "Forbidden", text);
        assert_eq!(failure.class, Class::Forbidden);
        assert_eq!(
            failure.message,
            "service account team/soak cannot create deployments.apps in namespace other; grant this permission with a Role"
        );
    }

    #[test]
    fn patch_error_hides_object_content() {
        let object = r#"{\"apiVersion\":\"v1\",\"data\":{\"password\":\"aHVudGVyMg==\",\"a\":5}}"#;
        let text = format!(
            "\"\" is invalid: patch: Invalid value: \"{object}\": json: cannot unmarshal number into Secret.data"
        );
        let failure = status(422, "Invalid", &text);
        assert_eq!(failure.message, "\"\" is invalid: patch: json: cannot unmarshal number into Secret.data");
        let other = "spec.replicas: Invalid value: -1: must be greater than or equal to 0";
        assert_eq!(status(422, "Invalid", other).message, other);
    }

    #[test]
    fn long_message_is_shortened() {
        let failure = status(500, "InternalError", &"x".repeat(4 << 20));
        assert!(failure.message.len() <= MAX_MESSAGE && failure.is_shortened());
    }

    #[test]
    fn json_patch_error_names_possible_causes() {
        let failure = status(422, "Invalid", "the server rejected our request due to an error in our request");
        assert!(failure.message.contains("a `test` operation failed"), "{}", failure.message);
    }

    #[test]
    fn error_is_ambiguous_if_request_may_have_been_applied() {
        assert!(status(500, "InternalError", "etcdserver: request timed out").ambiguous);
        assert!(status(504, "Timeout", "request did not complete within requested timeout").ambiguous);
        assert_eq!(status(404, "Failed to parse error data", "404 page not found").class, Class::NotFound);
        assert!(!status(429, "TooManyRequests", "slow down").ambiguous);
        let revoked = status(401, "Unauthorized", "Unauthorized");
        assert_eq!((revoked.class, revoked.ambiguous), (Class::Transient, false));
        let unknown_field = status(
            500,
            "",
            "failed to create typed patch object (x/m; /v1, Kind=ConfigMap): .dta: field not declared in schema",
        );
        assert_eq!((unknown_field.class, unknown_field.ambiguous), (Class::Invalid, false));
        let webhook = status(
            500,
            "InternalError",
            r#"Internal error occurred: failed calling webhook "w": context deadline exceeded"#,
        );
        assert_eq!((webhook.class, webhook.ambiguous), (Class::WebhookUnavailable, false));
    }

    #[test]
    fn error_without_body_names_status_code() {
        assert_eq!(status(429, "", "").message, "the API server responded with status 429");
    }
}
