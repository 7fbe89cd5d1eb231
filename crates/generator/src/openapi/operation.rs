//! Turns the operations of a description into requests.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, utf8_percent_encode};
use serde::Deserialize;
use serde_json::Value;
use strum::VariantArray;

use super::{
    Document, Pattern, harm,
    pairs::{self, Family},
    side_effects, streams,
    values::{Chosen, Search},
};
use crate::{
    TestOptions,
    options::OptionsExt,
    requests::{Expectation, HttpRequest, Requests, UNSAFE_IN_URL, Varying},
    writes::Write,
};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
    spec::test::Method,
    text,
};
use soak_load_config::escape;

/// Characters that a path of the description must not keep, because they would end it, or start a variable or an expression.
const UNSAFE_IN_PATH: &AsciiSet =
    &UNSAFE_IN_URL.add(b'$').add(b'{').add(b'}').add(b'?').add(b'#').add(b'\\').add(b'|').add(b'^');
/// Maximum lengths in bytes. The URL of a request has the address too, and all bodies must fit into one object.
const MAX_PATH: usize = 1_600;
const MAX_BODY: usize = 4_096;
const MAX_HEADER: usize = 1_024;
const MAX_HEADERS: usize = 16;
/// Headers that the specification tells clients to ignore as parameters.
const IGNORED_HEADERS: [&str; 3] = ["Accept", "Authorization", "Content-Type"];
/// Methods that a description can have, but that no load sends.
const OTHER_METHODS: [&str; 2] = ["query", "trace"];
const CONTENT_TYPE: &str = "Content-Type";
const JSON: &str = "application/json";
const CHANGES_OTHERS: &str = "a test changes and deletes only the items that it has created";
const STREAM: &str = "the response is a stream without an end";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Place {
    Path,
    Query,
    /// Only version 3.2 has this one.
    Querystring,
    Header,
    Cookie,
    /// Only version 2.0 has the last two.
    Body,
    FormData,
}

#[derive(Deserialize)]
struct Parameter {
    name: String,
    #[serde(rename = "in")]
    place: Place,
    #[serde(default)]
    required: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Server {
    url: String,
    variables: BTreeMap<String, ServerVariable>,
}

#[derive(Deserialize)]
struct ServerVariable {
    default: Value,
}

/// Part of a URL.
#[derive(Debug)]
enum Piece {
    Text(String),
    Variable(Varying),
}

/// Request whose variables have no names yet.
#[derive(Debug, Default)]
pub(super) struct Draft {
    request: HttpRequest,
    url: Vec<Piece>,
    pub(super) invented_values: usize,
    /// Set if the load reads the items of this request back.
    pub(super) write: Option<Write>,
}

impl Draft {
    pub(super) fn add_to(self, title: &str, requests: &mut Requests) -> Result<(), String> {
        let mut added = requests.clone();
        let mut path = String::new();
        for piece in self.url {
            path += &match piece {
                Piece::Text(text) => text,
                Piece::Variable(varying) => match (added.refer_to(varying.clone()), varying) {
                    (Some(reference), _) => reference,
                    // A load with many variables sends one of the values.
                    (None, Varying::Choice(values)) => escape(&values[0]).to_string(),
                    (None, Varying::Range(min, _)) => min.to_string(),
                    (None, Varying::Counter | Varying::Uuid) => return Err("the load has too many variables".into()),
                },
            };
        }
        if path.len() > MAX_PATH {
            return Err(format!("the URL would have more than {MAX_PATH} bytes"));
        }
        added.add(HttpRequest { title: title.to_owned(), name: title.to_owned(), path, ..self.request });
        *requests = added;
        Ok(())
    }

    /// Returns the URL with the first value of each variable, or `None` if one of them never repeats.
    fn fix_url(&self) -> Option<String> {
        let fix = |piece: &Piece| match piece {
            Piece::Text(text) => Some(text.clone()),
            Piece::Variable(Varying::Choice(values)) => Some(escape(values.first()?).to_string()),
            Piece::Variable(Varying::Range(min, _)) => Some(min.to_string()),
            Piece::Variable(Varying::Counter | Varying::Uuid) => None,
        };
        self.url.iter().map(fix).collect()
    }

    fn add_text(&mut self, text: &str) {
        self.url.push(Piece::Text(text.to_owned()));
    }

    fn add_value(&mut self, chosen: Chosen) -> Result<(), String> {
        self.invented_values += usize::from(!matches!(chosen, Chosen::Stated(_)));
        self.url.push(match chosen {
            Chosen::Invented(varying) => Piece::Variable(varying),
            Chosen::Stated(values) if values.len() > 1 => {
                Piece::Variable(Varying::Choice(values.iter().map(to_text).collect::<Result<_, _>>()?))
            }
            Chosen::Stated(values) => Piece::Text(escape(&to_text(&values[0])?).to_string()),
            Chosen::Guessed(value) => Piece::Text(escape(&to_text(&value)?).to_string()),
        });
        Ok(())
    }
}

/// Returns the parts of a query for a parameter. Each field of an object is one, as with the filters and pages of Spring.
fn spread(name: &str, chosen: Chosen) -> Vec<(String, Chosen)> {
    if let Chosen::Guessed(Value::Object(fields)) = &chosen {
        return fields.iter().map(|(name, value)| (name.clone(), Chosen::Guessed(value.clone()))).collect();
    }
    if let Chosen::Stated(values) = &chosen
        && let Some(Value::Object(fields)) = values.first()
    {
        return fields.iter().map(|(name, value)| (name.clone(), Chosen::Stated(vec![value.clone()]))).collect();
    }
    vec![(name.to_owned(), chosen)]
}

/// Returns the value of a parameter as text. The first item stands for a list, which is the same in each style.
fn to_text(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) if text.len() > MAX_HEADER => Err(format!("a value has more than {MAX_HEADER} bytes")),
        Value::String(text) => Ok(text.clone()),
        Value::Array(items) => items.first().map_or(Ok(String::new()), to_text),
        Value::Object(_) => Err("a required parameter is an object".into()),
        other => Ok(other.to_string()),
    }
}

/// Returns the media type of a request body that is JSON, with its fields.
fn find_json(body: &Value) -> Option<(&String, &Value)> {
    let is_json = |name: &str| name == JSON || name.starts_with("application/") && name.ends_with("+json");
    body["content"]
        .as_object()?
        .iter()
        .find(|(name, _)| is_json(name.split(';').next().unwrap_or_default()) || *name == "*/*")
}

/// Operation of a description, as patterns see it.
#[derive(Debug, Default)]
pub(super) struct Found {
    /// Method in uppercase. Empty if the operations of the path can't be read.
    pub(super) method: String,
    pub(super) base_path: String,
    pub(super) path: String,
    pub(super) tags: Vec<String>,
    pub(super) is_deprecated: bool,
    /// Whether it has no fields, because it only stands for one that a reduced document leaves out.
    pub(super) is_stub: bool,
    parameters: Vec<String>,
}

impl Found {
    /// Returns a name such as `GET /items`.
    pub(super) fn title(&self) -> String {
        format!("{} {}", self.method, text::cut(&self.path, text::MESSAGE)).trim_start().to_owned()
    }

    pub(super) fn has_parameter(&self, name: &str) -> bool {
        let placeholder = format!("{{{name}}}");
        self.parameters.iter().any(|it| it == name)
            || [&self.base_path, &self.path].iter().any(|it| it.contains(&placeholder))
    }
}

/// Returns each operation with its request, or with the reason why it has none.
pub(super) fn read_all(document: &Document, options: &TestOptions) -> Vec<(Found, Result<Draft, Advice>)> {
    let mut all = Vec::new();
    let paths = document.root["paths"].as_object().into_iter().flatten();
    for (path, item) in paths.filter(|(path, _)| !path.starts_with("x-")) {
        if document.check_reads().is_err() {
            break;
        }
        let only_named = |method: &str| Found {
            method: text::cut(method, 32).to_uppercase(),
            path: path.clone(),
            ..Found::default()
        };
        let item = match document.resolve(item) {
            Ok(item) => item,
            Err(reason) => {
                all.push((only_named(""), Err(reason.into())));
                continue;
            }
        };
        for &method in Method::VARIANTS {
            let Some(fields) = item.get(method.to_string().to_lowercase()) else { continue };
            let operation = Operation { document, options, method, path, item, fields };
            all.push((operation.describe(), operation.draft()));
        }
        let additional = item["additionalOperations"].as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        for method in OTHER_METHODS.into_iter().filter(|method| item.get(method).is_some()).chain(additional) {
            all.push((only_named(method), Err("a load can't send the method".into())));
        }
    }
    all
}

struct Operation<'a> {
    document: &'a Document,
    options: &'a TestOptions,
    method: Method,
    path: &'a str,
    /// Fields that all operations of the path share.
    item: &'a Value,
    fields: &'a Value,
}

impl<'a> Operation<'a> {
    fn describe(&self) -> Found {
        let tags = self.fields["tags"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Found {
            method: self.method.to_string(),
            base_path: self.base_path().unwrap_or_default(),
            path: self.path.to_owned(),
            tags: tags.map(str::to_owned).collect(),
            is_deprecated: self.fields["deprecated"] == true,
            is_stub: self.fields.as_object().is_some_and(serde_json::Map::is_empty),
            parameters: self.parameters().into_iter().flatten().map(|(parameter, _)| parameter.name).collect(),
        }
    }

    fn draft(&self) -> Result<Draft, Advice> {
        if !self.options.methods().contains(&self.method) {
            return Err(advice![TestOption::Methods, " doesn't name the method"]);
        }
        if let Some(reason) = harm::find(self.path, self.fields) {
            return Err(reason.into());
        }
        // A user who names the method or the operation wants its effect.
        let names_operation = |it: Pattern| matches!(it, Pattern::Operation(..)) && it.matches(&self.describe());
        let is_named = self.options.include.iter().map(|it| Pattern::new(it)).any(names_operation);
        if matches!(self.method, Method::Patch | Method::Delete) {
            return Err(CHANGES_OTHERS.into());
        }
        if let Some(reason) = side_effects::find(self.path, self.fields).filter(|_| !is_named) {
            return Err(reason.into());
        }
        if streams::is_stream(self.document, self.path, self.fields) {
            return Err(STREAM.into());
        }
        let method = (self.method != Method::Get).then(|| self.method.to_string());
        let request = HttpRequest { method, expectation: Expectation::NoServerError, ..HttpRequest::default() };
        let mut draft = Draft { request, ..Draft::default() };
        let parameters = self.parameters()?;
        self.add_path(&mut draft, self.path, &parameters)?;
        let mut separator = '?';
        for (Parameter { name, place, required }, fields) in &parameters {
            let chosen = self.choose(name, fields);
            let is_usable =
                |values: &[Value]| values.iter().all(|value| to_text(value).is_ok_and(|text| !text.is_empty()));
            let is_stated = matches!(&chosen, Ok(Chosen::Stated(values)) if is_usable(values));
            let is_on = matches!(&chosen, Ok(Chosen::Stated(values)) if values.contains(&Value::Bool(true)));
            match place {
                Place::Query if is_on && streams::SWITCHES.contains(&name.as_str()) => return Err(STREAM.into()),
                Place::Query if *required || is_stated || self.given(name).is_some() => {
                    for (name, value) in spread(name, chosen?) {
                        draft.add_text(&format!("{separator}{}=", escape(&name)));
                        draft.add_value(value)?;
                        separator = '&';
                    }
                }
                Place::Querystring if *required => return Err("the whole query is one parameter".into()),
                Place::Header if IGNORED_HEADERS.iter().any(|ignored| ignored.eq_ignore_ascii_case(name)) => {}
                Place::Header if *required || self.given(name).is_some() => {
                    self.add_header(&mut draft, name, &chosen?)?;
                }
                Place::Cookie if *required && !self.has_secret("Cookie") => {
                    return Err(advice!["a cookie is required; add ", TestOption::HeaderFrom.set("Cookie=SECRET/KEY")]);
                }
                Place::FormData if *required => return Err("the body is no JSON".into()),
                Place::Body => draft.request.body = Some(self.encode_body(fields)?),
                _ => {}
            }
        }
        if let Some(body) = self.fields.get("requestBody") {
            self.add_body(&mut draft, self.document.resolve(body)?)?;
        }
        if matches!(self.method, Method::Post | Method::Put) {
            draft.write = self.pair(&draft, &parameters);
            let calls_out =
                || pairs::calls_other_hosts(self.path, self.fields, draft.request.body.as_deref().unwrap_or_default());
            let reason = if draft.write.is_none() {
                Some("the test couldn't read such a write back")
            } else {
                calls_out().then_some("the service might call other hosts for it")
            };
            if let Some(reason) = reason.filter(|_| !is_named) {
                return Err(advice![reason, "; to send it anyway, name its method and path in ", TestOption::Include]);
            }
        }
        Ok(draft)
    }

    /// Returns the write of this operation, if its body has a free string and another operation reads its item.
    fn pair(&self, draft: &Draft, parameters: &[(Parameter, &'a Value)]) -> Option<Write> {
        let family = Family::find(self.document, self.method, self.path)?;
        let has_own_header = |(name, value): &(String, String)| name != CONTENT_TYPE || value != JSON;
        if draft.request.headers.iter().any(has_own_header) {
            return None;
        }
        let search = Search::new(self.document);
        let parent = if self.method == Method::Put {
            // Only a new ID leaves the items of others alone.
            let parent = pairs::find_parent(self.path)?;
            let name = self.path[parent.len()..].trim_matches(['/', '{', '}']);
            let (_, fields) = parameters.iter().find(|(it, _)| it.place == Place::Path && it.name == name)?;
            search.is_free_string("", fields, 0).then_some(parent)?
        } else {
            self.path.trim_end_matches('/')
        };
        let schema = match parameters.iter().find(|(it, _)| it.place == Place::Body) {
            Some((_, fields)) => fields,
            None => find_json(self.document.resolve(self.fields.get("requestBody")?).ok()?)?.1,
        };
        let mut body = serde_json::from_str(draft.request.body.as_ref()?).ok()?;
        search.add_tokens(schema, &mut body, 0).then_some(())?;
        let mut collection = Draft::default();
        self.add_path(&mut collection, parent, parameters).ok()?;
        let query = draft.fix_url()?.split_once('?').map_or_default(|(_, query)| format!("?{query}"));
        let parent = collection.fix_url().filter(|parent| parent.len() + query.len() <= MAX_PATH)?;
        Some(family.to_write(self.method, self.path, parent.trim_end_matches('/'), &query, body.to_string()))
    }

    fn has_secret(&self, header: &str) -> bool {
        self.options.secret_headers().iter().any(|name| name.eq_ignore_ascii_case(header))
    }

    /// Returns the values that the user has given a parameter.
    fn given(&self, name: &str) -> Option<Chosen> {
        Some(match self.options.values_of(name)? {
            Varying::Choice(values) => Chosen::Stated(values.into_iter().map(Value::from).collect()),
            range => Chosen::Invented(range),
        })
    }

    fn choose(&self, name: &str, fields: &'a Value) -> Result<Chosen, String> {
        self.given(name).map_or_else(|| Search::new(self.document).choose(fields), Ok)
    }

    /// Returns the parameters with all of their fields. Those of the operation replace those of its path.
    fn parameters(&self) -> Result<Vec<(Parameter, &'a Value)>, String> {
        let mut all = BTreeMap::new();
        for fields in
            [self.item, self.fields].into_iter().flat_map(|it| it["parameters"].as_array().into_iter().flatten())
        {
            let parameter: Parameter = self.document.read(fields)?;
            all.insert((parameter.place, parameter.name.clone()), (parameter, fields));
        }
        Ok(all.into_values().collect())
    }

    /// Returns the path of the first server. The load always goes to the Service, so its host doesn't count.
    fn base_path(&self) -> Result<String, String> {
        if let Some(path) = &self.options.base_path {
            return Ok(path.clone());
        }
        let root = &self.document.root;
        let Some(server) = [self.fields, self.item, root].into_iter().find_map(|it| it["servers"].get(0)) else {
            return Ok(root["basePath"].as_str().unwrap_or_default().to_owned());
        };
        let Server { mut url, variables } = self.document.read(server)?;
        for (name, ServerVariable { default }) in &variables {
            url = text::head(&url, MAX_PATH).replace(&format!("{{{name}}}"), &to_text(default)?);
        }
        Ok(match url.split_once("//") {
            Some((_, rest)) => rest.split_once('/').map_or("", |(_, path)| path).to_owned(),
            None => url.trim_start_matches('.').to_owned(),
        })
    }

    fn add_path(&self, draft: &mut Draft, path: &str, parameters: &[(Parameter, &'a Value)]) -> Result<(), Advice> {
        let encode = |text: &str| utf8_percent_encode(text, UNSAFE_IN_PATH).to_string();
        let base = self.base_path()?;
        let full = format!("/{}/{}", base.trim_matches('/'), path.trim_start_matches('/'));
        let mut rest = full.strip_prefix('/').filter(|rest| rest.starts_with('/')).unwrap_or(&full);
        while let Some((before, after)) = rest.split_once('{')
            && let Some((name, after)) = after.split_once('}')
        {
            draft.add_text(&encode(before));
            let found = parameters.iter().find(|(it, _)| it.place == Place::Path && it.name == name);
            draft.add_value(match found {
                Some((_, fields)) => self.choose(name, fields)?,
                None => self.given(name).ok_or_else(|| {
                    advice!["a parameter of the path is not described; set it with ", TestOption::Parameter]
                })?,
            })?;
            rest = after;
        }
        draft.add_text(&encode(rest));
        Ok(())
    }

    fn add_header(&self, draft: &mut Draft, name: &str, chosen: &Chosen) -> Result<(), Advice> {
        if self.has_secret(name) {
            return Ok(());
        }
        let Chosen::Stated(values) = chosen else {
            return Err(advice![
                format!("the header {} has no example; add it with ", text::cut(name, 64)),
                TestOption::Parameter,
                " or ",
                TestOption::HeaderFrom
            ]);
        };
        let value = to_text(&values[0])?;
        let is_valid =
            name.len() <= 256 && name.parse::<http::HeaderName>().is_ok() && value.parse::<http::HeaderValue>().is_ok();
        if !is_valid || draft.request.headers.len() == MAX_HEADERS {
            return Err(format!("a header is invalid, or there are more than {MAX_HEADERS}").into());
        }
        draft.request.headers.push((name.to_owned(), value));
        Ok(())
    }

    fn add_body(&self, draft: &mut Draft, body: &'a Value) -> Result<(), String> {
        match find_json(body) {
            Some((name, content)) => {
                let name = if name.contains('*') || name.parse::<http::HeaderValue>().is_err() { JSON } else { name };
                draft.request.headers.push((CONTENT_TYPE.into(), text::head(name, MAX_HEADER).to_owned()));
                draft.request.body = Some(self.encode_body(content)?);
                Ok(())
            }
            None if body["required"] == true => Err("the body is no JSON".into()),
            None => Ok(()),
        }
    }

    fn encode_body(&self, content: &'a Value) -> Result<String, String> {
        // Only strings can have a dollar sign, which must not start a variable.
        let body = Search::new(self.document).build(content, 0)?.to_string().replace('$', "\\u0024");
        if body.len() > MAX_BODY { Err(format!("the body would have more than {MAX_BODY} bytes")) } else { Ok(body) }
    }
}
