//! Stacks of profiles in the format of [pprof](https://github.com/google/pprof/tree/main/proto). Inspectors read them, and reports write them.
//!
//! This crate may use no other crate of the workspace.

mod messages;

use std::{
    borrow::Cow,
    io::{self, Read, Write},
};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use prost::{Message, bytes::Bytes};

use messages::{Function, Line, Location, Profile, Sample, ValueType};

/// Maximum size of a profile after decompression, in bytes.
pub const MAX_BYTES: usize = 4 << 20;
/// Maximum number of frames of a stack. Outer ones are dropped.
const MAX_FRAMES: usize = 64;
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// Reason why a profile can't be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the profile has more than {} MiB", MAX_BYTES >> 20)]
    TooLarge,
    #[error("the profile is malformed: {0}")]
    Compression(#[from] io::Error),
    #[error("the profile is malformed: {0}")]
    Encoding(#[from] prost::DecodeError),
    #[error("the profile is malformed: it refers to a missing {0}")]
    Missing(&'static str),
    #[error("the profile has no samples of the type {0}")]
    OtherType(String),
}

/// Call in a stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Name of the function, or its address if the profile has no names.
    pub function: Cow<'a, str>,
    pub file: Cow<'a, str>,
    pub line: u32,
}

/// Calls `visit` with each stack, innermost frame first, whose value of a sample type is above zero.
pub fn read(bytes: Vec<u8>, sample_type: &str, mut visit: impl FnMut(&[Frame<'_>], i64)) -> Result<(), Error> {
    let mut profile = Profile::decode(decompress(bytes)?)?;
    profile.locations.sort_unstable_by_key(|it| it.id);
    profile.functions.sort_unstable_by_key(|it| it.id);
    let mut types = profile.sample_types.iter();
    let column = types.position(|it| profile.string(it.name).is_ok_and(|name| name == sample_type));
    let column = column.ok_or_else(|| Error::OtherType(sample_type.to_owned()))?;
    for encoded in &profile.samples {
        let sample = Sample::decode(&**encoded)?;
        let value = *sample.values.get(column).ok_or(Error::Missing("value"))?;
        if value > 0 {
            visit(&profile.stack(&sample)?, value);
        }
    }
    Ok(())
}

fn decompress(mut bytes: Vec<u8>) -> Result<Bytes, Error> {
    if bytes.starts_with(&GZIP) {
        let compressed = std::mem::take(&mut bytes);
        GzDecoder::new(&*compressed).take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    }
    if bytes.len() > MAX_BYTES { Err(Error::TooLarge) } else { Ok(bytes.into()) }
}

/// Returns a compressed profile with one sample type, such as `inuse_space` in `bytes`.
pub fn write(sample_type: &str, unit: &str, stacks: &[(Vec<Frame<'_>>, i64)]) -> io::Result<Vec<u8>> {
    let mut profile = Profile { strings: vec![Bytes::new()], ..Profile::default() };
    let (name, unit) = (profile.add_string(sample_type), profile.add_string(unit));
    profile.sample_types.push(ValueType { name, unit });
    for (frames, value) in stacks {
        let locations = frames.iter().map(|frame| profile.add_location(frame)).collect();
        profile.samples.push(Sample { locations, values: vec![*value] }.encode_to_vec().into());
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&profile.encode_to_vec())?;
    encoder.finish()
}

impl Profile {
    fn string(&self, index: u64) -> Result<Cow<'_, str>, Error> {
        let bytes = usize::try_from(index).ok().and_then(|index| self.strings.get(index));
        Ok(String::from_utf8_lossy(bytes.ok_or(Error::Missing("string"))?))
    }

    /// Returns the frames of a sample. Locations and functions must be sorted.
    fn stack(&self, sample: &Sample) -> Result<Vec<Frame<'_>>, Error> {
        let mut frames = Vec::new();
        for id in sample.locations.iter().take(MAX_FRAMES) {
            let at = self.locations.binary_search_by_key(id, |it| it.id).map_err(|_| Error::Missing("location"))?;
            let Location { address, lines, .. } = &self.locations[at];
            if lines.is_empty() {
                frames.push(Frame { function: format!("{address:#x}").into(), file: "".into(), line: 0 });
            }
            for line in lines.iter().take(MAX_FRAMES.saturating_sub(frames.len())) {
                let at = self.functions.binary_search_by_key(&line.function, |it| it.id);
                let Function { name, file, .. } = self.functions[at.map_err(|_| Error::Missing("function"))?];
                frames.push(Frame { function: self.string(name)?, file: self.string(file)?, line: line.number });
            }
        }
        Ok(frames)
    }

    fn add_string(&mut self, text: &str) -> u64 {
        self.strings.push(Bytes::copy_from_slice(text.as_bytes()));
        self.strings.len() as u64 - 1
    }

    fn add_location(&mut self, frame: &Frame<'_>) -> u64 {
        let id = self.locations.len() as u64 + 1;
        let (name, file) = (self.add_string(&frame.function), self.add_string(&frame.file));
        self.functions.push(Function { id, name, file });
        self.locations.push(Location { id, address: 0, lines: vec![Line { function: id, number: frame.line }] });
        id
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    type Stacks = Vec<(Vec<Frame<'static>>, i64)>;

    fn stacks() -> impl Strategy<Value = Stacks> {
        let frame = (".{0,12}", ".{0,12}", any::<u32>());
        let frame =
            frame.prop_map(|(function, file, line)| Frame { function: function.into(), file: file.into(), line });
        prop::collection::vec((prop::collection::vec(frame, 0..5), 1..i64::MAX), 0..6)
    }

    fn read_all(bytes: Vec<u8>) -> Result<Stacks, Error> {
        let own = |it: &Frame<'_>| Frame {
            function: it.function.to_string().into(),
            file: it.file.to_string().into(),
            line: it.line,
        };
        let mut all = Vec::new();
        read(bytes, "inuse_space", |frames, value| all.push((frames.iter().map(own).collect(), value)))?;
        Ok(all)
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn written_stacks_are_read_unchanged(stacks in stacks()) {
            prop_assert_eq!(read_all(write("inuse_space", "bytes", &stacks).unwrap()).unwrap(), stacks);
        }

        #[test]
        fn changed_profile_is_read_or_named(stacks in stacks(), changes in prop::collection::vec(any::<(usize, u8)>(), 1..4)) {
            let mut bytes = decompress(write("inuse_space", "bytes", &stacks).unwrap()).unwrap().to_vec();
            let length = bytes.len();
            for (at, byte) in changes {
                bytes[at % length] = byte;
            }
            match read_all(bytes) {
                Ok(found) => prop_assert!(found.iter().all(|(_, value)| *value > 0)),
                Err(error) => prop_assert!(error.to_string().starts_with("the profile ")),
            }
        }
    }

    #[test]
    fn large_cut_and_foreign_profiles_are_rejected() {
        let frame = Frame { function: "a".repeat(MAX_BYTES).into(), file: "".into(), line: 0 };
        let large = write("inuse_space", "bytes", &[(vec![frame], 1)]).unwrap();
        assert!(matches!(read_all(large[..100].to_vec()), Err(Error::Compression(_))));
        assert!(matches!(read_all(large), Err(Error::TooLarge)));
        assert!(matches!(read_all(write("cpu", "count", &[]).unwrap()), Err(Error::OtherType(_))));
        assert!(read_all(b"<html>Welcome</html>".to_vec()).is_err());
    }
}
