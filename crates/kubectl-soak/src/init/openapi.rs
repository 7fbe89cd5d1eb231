//! Reads an OpenAPI spec from a file, or from the service through the API server.

use std::{fs::File, io::Read, path::Path};

use super::Shape;
use crate::error::CliError;
use soak_generator::{
    Workload,
    openapi::{Document, Limits},
};
use soak_survey::Survey;

/// Reads the value of `--openapi`.
pub(super) async fn read(
    survey: &Survey<'_>,
    workload: &Workload,
    shape: &Shape,
) -> Result<Option<Document>, CliError> {
    let Some(source) = &shape.openapi else { return Ok(None) };
    let bytes = if is_path_of_service(source) {
        let response = survey.fetch(workload, &shape.options, source, Limits::PLUGIN.bytes).await;
        response.map_err(|cause| format!("no such file exists, and the service doesn't return this path ({cause})"))
    } else {
        read_file(source)
    };
    let document = bytes.and_then(|bytes| Document::parse(&bytes, Limits::PLUGIN));
    document.map(Some).map_err(|problem| CliError::InvalidWorkload(format!("--openapi: {source}: {problem}")))
}

pub(crate) fn is_path_of_service(source: &str) -> bool {
    source.starts_with('/') && !Path::new(source).is_file() && !source.starts_with("/dev/")
}

fn read_file(path: &str) -> Result<Vec<u8>, String> {
    if path.contains("://") {
        return Err("must be a file, or a path of the service such as /openapi.json".into());
    }
    let (mut bytes, limit) = (Vec::new(), Limits::PLUGIN.bytes as u64 + 1);
    File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)).map_err(|error| error.to_string())?;
    Ok(bytes)
}
