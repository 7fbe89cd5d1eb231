//! Client for the HTTP API of Prometheus (`/api/v1/query`).

use serde_json::Value;

use soak_expr::body_error;
use soak_plan::monitor::Subject;

/// Returns the URL of an instant query.
///
/// # Errors
///
/// Returns an error if the base URL is invalid.
pub(super) fn query_url(base: &str, query: &str) -> Result<String, String> {
    let mut url: reqwest::Url = base.parse().map_err(|error| format!("promql.url: {error}"))?;
    let path = format!("{}/api/v1/query", url.path().trim_end_matches('/'));
    url.set_path(&path);
    // Thanos would otherwise omit the data of an unavailable store, and no alert would fire. Prometheus ignores the parameter.
    url.query_pairs_mut().append_pair("query", query).append_pair("partial_response", "false");
    Ok(url.into())
}

/// Returns the series in a response, which is a vector or a scalar.
///
/// # Errors
///
/// Returns the error of Prometheus, or an error if the response is not from Prometheus.
pub(super) fn parse_response(response: &Value) -> Result<Vec<Subject>, String> {
    let (status, body) = (&response["status"], &response["json"]);
    if matches!(status.as_u64(), Some(401 | 403)) {
        return Err(format!("the server refused the query with status {status}; set the credentials in promql.auth"));
    }
    if body["status"] == "error" {
        return Err(format!("Prometheus rejected the query: {}", body["error"].as_str().unwrap_or("without a reason")));
    }
    if let Some(error) = body_error(response) {
        return Err(error.to_owned());
    }
    if let Some(error) = response["error"].as_str() {
        return Err(format!("{error}: aggregate the result, for example with `topk`"));
    }
    if status.as_u64() >= Some(500) {
        return Err(format!("Prometheus or a proxy responded with status {status}"));
    }
    if *status != 200 || body["status"] != "success" {
        return Err(format!("status {status} is not a response from Prometheus; check promql.url"));
    }
    let data = &body["data"];
    match data["resultType"].as_str() {
        Some("vector") if data["result"].as_array().into_iter().flatten().any(|it| it.get("histogram").is_some()) => {
            Err("the query returns a native histogram; select a number, for example with histogram_quantile".into())
        }
        Some("vector") => Ok(data["result"].as_array().into_iter().flatten().map(to_subject).collect()),
        Some("scalar") => {
            let value = parse_sample(&data["result"]);
            Ok(vec![Subject { name: String::new(), sample: value, value: Value::Object(serde_json::Map::new()) }])
        }
        other => Err(format!("the query must return a vector or a scalar, but returns {}", other.unwrap_or("nothing"))),
    }
}

/// Returns the first warnings in a response, if it has any.
pub(super) fn warnings(response: &Value) -> Option<String> {
    let warnings: Vec<&str> =
        response["json"]["warnings"].as_array()?.iter().filter_map(Value::as_str).take(3).collect();
    (!warnings.is_empty()).then(|| warnings.join("; "))
}

fn to_subject(series: &Value) -> Subject {
    let labels = series["metric"].as_object().cloned().unwrap_or_default();
    let mut named: Vec<String> =
        labels.iter().map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default())).collect();
    named.sort();
    Subject { name: named.join(","), sample: parse_sample(&series["value"]), value: Value::Object(labels) }
}

/// Parses a sample of the form `[seconds, "value"]`.
fn parse_sample(value: &Value) -> Option<f64> {
    soak_plan::monitor::to_sample(value[1].as_str()?.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn query_is_escaped_for_each_base_url() {
        let expected = "http://prom:9090/api/v1/query?query=up%7Bjob%3D%22a+b%22%7D&partial_response=false";
        assert_eq!(query_url("http://prom:9090", "up{job=\"a b\"}").unwrap(), expected);
        assert!(query_url("http://prom/x/", "up").unwrap().starts_with("http://prom/x/api/v1/query?"));
        assert!(query_url("prom", "up").is_err());
    }

    #[test]
    fn response_becomes_subjects_or_error() {
        let response = |body: Value| json!({"status": 200, "json": body});
        let vector = response(json!({"status": "success", "data": {"resultType": "vector", "result": [
            {"metric": {"job": "a", "instance": "b"}, "value": [1.5, "3"]}, {"metric": {}, "value": [1.5, "NaN"]},
        ]}}));
        let subjects = super::parse_response(&vector).unwrap();
        assert_eq!((subjects[0].name.as_str(), subjects[0].sample), ("instance=b,job=a", Some(3.0)));
        assert_eq!(subjects[1].sample, None);
        assert_eq!(parse_sample(&json!([1.5, "+Inf"])), Some(1e30));
        let result =
            super::parse_response(&json!({"status": 400, "json": {"status": "error", "error": "parse error"}}));
        assert_eq!(result.unwrap_err(), "Prometheus rejected the query: parse error");
        assert!(
            super::parse_response(&json!({"status": 404, "json": null}))
                .unwrap_err()
                .contains("not a response from Prometheus")
        );
        let undecodable = json!({"status": 200, "error": "failed to decode the body"});
        assert_eq!(super::parse_response(&undecodable).unwrap_err(), "failed to decode the body");
        let matrix = response(json!({"status": "success", "data": {"resultType": "matrix", "result": []}}));
        assert!(super::parse_response(&matrix).unwrap_err().contains("returns matrix"));
    }

    #[test]
    fn missing_login_and_native_histogram_name_their_cure() {
        let histogram = serde_json::json!({"resultType": "vector", "result": [{"metric": {}, "histogram": [1, {}]}]});
        for (status, data, cure) in [(401, Value::Null, "promql.auth"), (200, histogram, "histogram_quantile")] {
            let response = serde_json::json!({"status": status, "json": {"status": "success", "data": data}});
            assert!(parse_response(&response).is_err_and(|error| error.contains(cure)), "{response}");
        }
    }
}
