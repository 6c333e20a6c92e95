//! Reads a request into plain derived types. What `serde_json` rejects is read again under these rules:
//!
//! - A `null` member is an absent one.
//! - Numbers and booleans may be quoted, text may be a number, and `3.0` is an integer.
//! - A single value stands for a list of one, and `[]` for an empty object.
//! - Field names and the words of enumerations are compared without case and underscores.
//! - With `deny_unknown_fields`, an unknown field is an error only if it resembles a known one, or if the struct is
//!   renamed to `Closed`. That is for objects whose meaning widens when a field is dropped, such as filters.
//!
//! Each level is parsed when the target type asks for it, so the type bounds the recursion.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{
        Error as _, IntoDeserializer, MapAccess, Visitor,
        value::{MapDeserializer, SeqDeserializer},
    },
};
use serde_json::{Error, value::RawValue};

use crate::protocol::decimal;

/// Members of one object.
const MEMBERS_MAX: usize = 64;
/// Characters of the client's text that a message repeats.
const SHOWN_CHARS_MAX: usize = 40;
/// The Jaro-Winkler similarity from which an unknown field counts as a misspelling.
const MISSPELT: f64 = 0.93;

/// Parses one JSON value. The error names the field and the cause.
pub fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).or_else(|_| {
        let raw = serde_json::from_str(text).map_err(|error| format!("not JSON: {error}"))?;
        serde_path_to_error::deserialize(Lenient(raw)).map_err(|error| error.to_string())
    })
}

/// A scalar's text without quotes and surrounding spaces.
pub(super) fn bare(raw: &RawValue) -> &str {
    raw.get().trim_matches('"').trim()
}

pub(super) fn mismatch(expected: &str, raw: &RawValue) -> String {
    format!("expected {expected}, not {:.SHOWN_CHARS_MAX$}", raw.get())
}

/// The one of `names` that `given` spells.
fn spelt(names: &[&'static str], given: &str) -> Option<&'static str> {
    fn letters(name: &str) -> impl Iterator<Item = u8> {
        name.bytes().filter(|byte| *byte != b'_').map(|byte| byte.to_ascii_lowercase())
    }
    names.iter().copied().find(|name| letters(name).eq(letters(given)))
}

#[derive(Clone, Copy)]
struct Lenient<'a>(&'a RawValue);

impl Lenient<'_> {
    fn expected(self, what: &str) -> Error {
        Error::custom(mismatch(what, self.0))
    }

    fn integer<T: TryFrom<i128>>(self) -> Result<T, Error> {
        let value = decimal::whole(self.0.get()).ok_or_else(|| self.expected("a whole number"))?;
        T::try_from(value).map_err(|_| self.expected(if value < 0 { "a larger number" } else { "a smaller number" }))
    }
}

macro_rules! integers {
    ($visit:ident: $($deserialize:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(self.integer()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for Lenient<'de> {
    type Error = Error;

    integers!(visit_u64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    integers!(visit_i64: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);
    serde::forward_to_deserialize_any! {
        f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct map identifier ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_any(visitor)
    }

    /// `RawValue` asks for itself through this method.
    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_newtype_struct(name, visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let word = spelt(&["true", "1", "false", "0"], bare(self.0)).ok_or_else(|| self.expected("true or false"))?;
        visitor.visit_bool(matches!(word, "true" | "1"))
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0.get().bytes().next() {
            Some(b'"') => self.0.deserialize_str(visitor),
            Some(b'-' | b'0'..=b'9') => visitor.visit_borrowed_str(self.0.get()),
            _ => Err(self.expected("a string")),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.get() == "null" { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let items = if self.0.get().starts_with('[') { Vec::deserialize(self.0)? } else { vec![self.0] };
        visitor.visit_seq(SeqDeserializer::new(items.into_iter().map(Lenient)))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let members = match self.0.get() {
            "[]" => Vec::new(),
            text if text.starts_with('{') => self.0.deserialize_map(Members)?,
            _ => return Err(self.expected("an object")),
        };
        let kept = members.into_iter().filter_map(|(key, value)| match spelt(fields, &key) {
            Some(field) => Some((field.to_owned(), value)),
            None => {
                let is_misspelt = fields.iter().any(|field| strsim::jaro_winkler(field, &key) >= MISSPELT);
                (is_misspelt || name == "Closed").then_some((key, value))
            }
        });
        visitor.visit_map(MapDeserializer::new(kept))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let word = spelt(words, bare(self.0)).ok_or_else(|| self.expected(&words.join(" or ")))?;
        visitor.visit_enum(word.into_deserializer())
    }
}

impl<'de> IntoDeserializer<'de, Error> for Lenient<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Collects the members that are not `null`. It keeps repeated ones, so that the target type rejects them.
struct Members;

impl<'de> Visitor<'de> for Members {
    type Value = Vec<(String, Lenient<'de>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((mut key, value)) = map.next_entry::<String, &RawValue>()? {
            if value.get() != "null" {
                key.truncate(key.floor_char_boundary(SHOWN_CHARS_MAX));
                members.push((key, Lenient(value)));
            }
            if members.len() > MEMBERS_MAX {
                return Err(A::Error::custom(format_args!("an object may have at most {MEMBERS_MAX} members")));
            }
        }
        Ok(members)
    }
}
