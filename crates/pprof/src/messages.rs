//! Fields of `profile.proto` that describe stacks. Names are indexes into the table of strings.

use prost::{Message, bytes::Bytes};

#[derive(Message)]
pub(crate) struct Profile {
    #[prost(message, repeated, tag = "1")]
    pub(crate) sample_types: Vec<ValueType>,
    /// Encoded [`Sample`]s. Decoding one at a time needs a fraction of the memory.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) samples: Vec<Bytes>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) locations: Vec<Location>,
    #[prost(message, repeated, tag = "5")]
    pub(crate) functions: Vec<Function>,
    #[prost(bytes = "bytes", repeated, tag = "6")]
    pub(crate) strings: Vec<Bytes>,
}

#[derive(Message)]
pub(crate) struct ValueType {
    #[prost(uint64, tag = "1")]
    pub(crate) name: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) unit: u64,
}

#[derive(Message)]
pub(crate) struct Sample {
    /// IDs of locations, innermost first.
    #[prost(uint64, repeated, tag = "1")]
    pub(crate) locations: Vec<u64>,
    /// One value for each sample type.
    #[prost(int64, repeated, tag = "2")]
    pub(crate) values: Vec<i64>,
}

#[derive(Message)]
pub(crate) struct Location {
    #[prost(uint64, tag = "1")]
    pub(crate) id: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) address: u64,
    /// Several lines if functions were inlined, innermost first.
    #[prost(message, repeated, tag = "4")]
    pub(crate) lines: Vec<Line>,
}

#[derive(Message)]
pub(crate) struct Line {
    #[prost(uint64, tag = "1")]
    pub(crate) function: u64,
    #[prost(uint32, tag = "2")]
    pub(crate) number: u32,
}

#[derive(Message)]
pub(crate) struct Function {
    #[prost(uint64, tag = "1")]
    pub(crate) id: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) name: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) file: u64,
}
