//! JSON values that stay text while the surrounding object is parsed.
//!
//! The feature `raw_value` of `serde_json` does the same. But it also lets a special key in any document start a new parser, which bypasses
//! the limits for nesting and memory.

use std::{fmt, sync::Arc};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

use soak_api::text;

/// Depth at which `serde_json` rejects a document.
const REJECTED_DEPTH: usize = 128;
/// Maximum depth that is copied. The remaining levels are for the surrounding event or list.
const MAX_DEPTH: usize = 120;

/// JSON value as a string. If the value is too deep, only parsing this string fails. One such object must not interrupt the watch or the
/// list of all objects.
pub(crate) struct RawJson(pub(crate) Arc<str>);

impl Default for RawJson {
    fn default() -> Self {
        Self("null".into())
    }
}

impl<'de> Deserialize<'de> for RawJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut writer = Writer::default();
        writer.deserialize(deserializer)?;
        Ok(Self(str::from_utf8(&writer.text).map_err(D::Error::custom)?.into()))
    }
}

/// Writes the values that it visits as JSON.
#[derive(Default)]
struct Writer {
    text: Vec<u8>,
    depth: usize,
    is_too_deep: bool,
}

impl Writer {
    fn write<E: Error>(&mut self, value: impl Serialize) -> Result<(), E> {
        serde_json::to_writer(&mut self.text, &value).map_err(E::custom)
    }

    fn open(&mut self, bracket: u8) {
        self.depth += 1;
        self.text.push(bracket);
    }

    fn close(&mut self, bracket: u8) {
        self.depth -= 1;
        self.text.pop_if(|last| *last == b',');
        self.text.push(bracket);
    }
}

impl<'de> DeserializeSeed<'de> for &mut Writer {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.depth < MAX_DEPTH {
            return deserializer.deserialize_any(self);
        }
        // Ignoring a value needs no recursion. One replacement that is too deep is enough.
        IgnoredAny::deserialize(deserializer)?;
        let depth = if std::mem::replace(&mut self.is_too_deep, true) { 1 } else { REJECTED_DEPTH };
        self.text.extend([b"[".repeat(depth), b"]".repeat(depth)].concat());
        Ok(())
    }
}

impl<'de> Visitor<'de> for &mut Writer {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.write(())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.write(value)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.write(value)
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.write(value)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        self.write(value)
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        if text::needs_escapes_in_json(value) {
            return self.write(value);
        }
        // Long strings rarely need escapes, and the serializer would take most of the time to read their object.
        self.text.reserve(value.len() + 2);
        for part in ["\"", value, "\""] {
            self.text.extend_from_slice(part.as_bytes());
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        self.open(b'[');
        while items.next_element_seed(&mut *self)?.is_some() {
            self.text.push(b',');
        }
        self.close(b']');
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        self.open(b'{');
        while let Some(key) = fields.next_key::<String>()? {
            self.write(key)?;
            self.text.push(b':');
            fields.next_value_seed(&mut *self)?;
            self.text.push(b',');
        }
        self.close(b'}');
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_kept() {
        let text = r#"{"b":[1,-2,0.5,null,true,[],{}],"a\"":",\n","c":["plain é","\"","\\","\u0001"]}"#;
        assert_eq!(&*serde_json::from_str::<RawJson>(text).unwrap().0, text);
    }
}
