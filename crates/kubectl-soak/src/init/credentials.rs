//! Secrets from which the requests of a generated load get their credentials. `init` never reads them.

use std::str::FromStr;

use serde::Serialize;

/// Key of a Secret, as `SECRET/KEY`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SecretKey {
    name: String,
    key: String,
}

impl FromStr for SecretKey {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_name = |part: &str| {
            (1..=253).contains(&part.len()) && part.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        };
        match text.split_once('/') {
            Some((name, key)) if is_name(name) && is_name(key) => Ok(Self { name: name.into(), key: key.into() }),
            _ => Err("must be the name of a Secret and one of its keys, such as shop-login/token"),
        }
    }
}

/// Header with its value in a Secret, as `NAME=SECRET/KEY`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SecretHeader {
    pub(super) name: String,
    secret: SecretKey,
}

impl FromStr for SecretHeader {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "must be NAME=SECRET/KEY, such as X-API-Key=shop-login/key";
        let (name, secret) = text.split_once('=').ok_or(EXPECTED)?;
        http::HeaderName::from_str(name).map_err(|_| EXPECTED)?;
        Ok(Self { name: name.into(), secret: secret.parse().map_err(|_| EXPECTED)? })
    }
}
