//! Configuration of the workers of a load, and the parser of its requests. The operator and the plugin check requests with it.
//!
//! This crate builds on each platform, and may use no other crate of the workspace.

mod calls;
mod config;
mod dose;
mod error;
mod head;
mod origin;
mod template;

pub use calls::{GrpcRequest, HttpRequest, Parsed, TcpRequest, check_request};
pub use config::{
    Auth, BuiltIn, Config, DEFAULT_CONNECTION_LIFETIME, Generator, K6, Locust, OAuth2, Protocol, Request, Script, Text,
    Tls, Variable, Write, Writes,
};
pub use dose::{Behavior, Dose};
pub use error::RequestError;
pub use head::{Head, basic};
pub use origin::Origin;
pub use template::{Part, Template, escape};
