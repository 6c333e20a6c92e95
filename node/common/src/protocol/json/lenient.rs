//! Reads the JSON of requests. It accepts other spellings of the same value and describes errors in JSON's terms:
//!
//! - `null` in a known field is the same as omitting the field.
//! - `350.0` and `3.5e2` are the integer 350. The digits are converted exactly, never through a float.
//! - The words of an enumeration are case-insensitive.
//!
//! Each level is parsed when the target type asks for it, so the type bounds the recursion.

use std::{borrow::Cow, collections::BTreeMap};

use serde::{
    Deserialize, Deserializer,
    de::{
        Error as _, IgnoredAny, IntoDeserializer, Visitor,
        value::{MapDeserializer, SeqDeserializer},
    },
};
use serde_json::{Error, de::StrRead, value::RawValue};

use self::Dialect::{Betfair, Native};
use crate::protocol::decimal;

/// Members of one object, apart from those that are `null` and skipped.
const MEMBERS_MAX: usize = 64;
/// Characters of the client's text that a message in the Betfair dialect repeats.
const SHOWN_CHARS_MAX: usize = 40;
/// The Jaro-Winkler similarity from which an unknown field counts as a misspelling.
const MISSPELT: f64 = 0.93;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// An unknown or repeated field is an error, even if it is `null`.
    Native,
    /// - Numbers and booleans may be quoted, and text may be a number.
    /// - A single value stands for a list of one, and `[]` for an empty object.
    /// - Field names and words are compared without case and underscores.
    /// - With `deny_unknown_fields`, an unknown field is an error only if it resembles a known one, or if the struct is
    ///   renamed to `Closed`. That is for objects whose meaning widens when a field is dropped, such as filters.
    Betfair,
}

/// A deserializer over one syntactically valid JSON value.
#[derive(Clone, Copy, Debug)]
struct Lenient<'a>(&'a str, Dialect);

/// Reads one syntactically valid JSON value without surrounding spaces. An error comes with its path.
pub fn read<'a, T: Deserialize<'a>>(json: &'a str, dialect: Dialect) -> Result<T, serde_path_to_error::Error<Error>> {
    // Tracking the path costs an allocation for each field, so only a failure pays for it.
    T::deserialize(Lenient(json, dialect)).or_else(|_| serde_path_to_error::deserialize(Lenient(json, dialect)))
}

/// Reads a word of an enumeration from a query or a command line.
pub fn word<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, Error> {
    T::deserialize(Lenient(&serde_json::to_string(text.trim())?, Native))
}

/// A scalar's text without quotes and surrounding spaces.
pub fn bare(raw: &RawValue) -> &str {
    Lenient(raw.get(), Betfair).bare()
}

/// The message of the Betfair dialect.
pub fn mismatch(expected: &str, raw: &RawValue) -> String {
    Lenient(raw.get(), Betfair).expected(expected).to_string()
}

/// The one of `names` that `given` spells, without case and underscores.
fn spelt(names: &[&'static str], given: &str) -> Option<&'static str> {
    fn letters(name: &str) -> impl Iterator<Item = u8> {
        name.bytes().filter(|byte| *byte != b'_').map(|byte| byte.to_ascii_lowercase())
    }
    names.iter().copied().find(|name| letters(name).eq(letters(given)))
}

impl<'a> Lenient<'a> {
    fn bare(self) -> &'a str {
        self.0.trim_matches('"').trim()
    }

    fn strict(self) -> serde_json::Deserializer<StrRead<'a>> {
        serde_json::Deserializer::from_str(self.0)
    }

    /// A string's text, which is copied only if it has escapes.
    fn text(self) -> Result<Cow<'a, str>, Error> {
        match self.0.strip_circumfix('"', '"') {
            Some(text) if !text.bytes().any(|byte| byte == b'\\') => Ok(text.into()),
            _ => serde_json::from_str(self.0).map(Cow::Owned),
        }
    }

    /// The items of an array, or the keys and values of an object in turn. `RawValue` would scan each of them twice.
    fn parts(self) -> impl Iterator<Item = Self> {
        let mut rest = &self.0[1..self.0.len() - 1];
        std::iter::from_fn(move || {
            rest = &rest[rest.bytes().position(|byte| !matches!(byte, b',' | b':' | ..=b' '))?..];
            let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
            values.next()?.expect("the text is valid");
            let part;
            (part, rest) = rest.split_at(values.byte_offset());
            Some(Self(part, self.1))
        })
    }

    /// The members of an object, for the struct of this name.
    fn members(self, name: &str, fields: &'static [&'static str]) -> Result<Vec<(Cow<'a, str>, Self)>, Error> {
        let (mut parts, mut members, mut count) = (self.parts(), Vec::<(Cow<'a, str>, Self)>::with_capacity(8), 0);
        while let Some((key, value)) = parts.next().zip(parts.next()) {
            let key = key.text()?;
            if self.1 == Native {
                let field =
                    fields.iter().find(|field| **field == key).ok_or_else(|| Error::unknown_field(&key, fields))?;
                if members.iter().any(|(seen, _)| seen == field) {
                    return Err(Error::duplicate_field(field));
                }
                members.push((key, value));
            } else if !value.is_null() {
                count += 1;
                if count > MEMBERS_MAX {
                    return Err(Error::custom(format_args!("an object may have at most {MEMBERS_MAX} members")));
                }
                let key = &key[..key.floor_char_boundary(SHOWN_CHARS_MAX)];
                let is_misspelt = || fields.iter().any(|field| strsim::jaro_winkler(field, key) >= MISSPELT);
                // The target type rejects the unknown and repeated ones that are kept.
                match spelt(fields, key) {
                    Some(field) => members.push((field.into(), value)),
                    None if name == "Closed" || is_misspelt() => members.push((key.to_owned().into(), value)),
                    None => {}
                }
            }
        }
        Ok(members)
    }

    fn is_null(self) -> bool {
        self.0 == "null"
    }

    fn parse<T: Deserialize<'a>>(self, expected: &str) -> Result<T, Error> {
        serde_json::from_str(self.0).map_err(|_| self.expected(expected))
    }

    fn expected(self, what: &str) -> Error {
        let text = self.0;
        let (kind, shown) = match text.bytes().next() {
            _ if self.1 == Betfair => {
                return Error::custom(format_args!("expected {what}, not {text:.SHOWN_CHARS_MAX$}"));
            }
            Some(b'{') => ("an object", ""),
            Some(b'[') => ("an array", ""),
            Some(b'"') => ("the string ", text),
            _ => ("", text),
        };
        Error::custom(format_args!("expected {what}, not {kind}{shown}"))
    }

    fn integer<T: TryFrom<i128>>(self) -> Result<T, Error> {
        let text = self.0;
        // Serialisers write `25.0`. A person who writes `25.00` probably means 2500 minor units.
        if self.1 == Native && text.ends_with(".00") {
            return Err(self.expected("a whole number without decimal places"));
        }
        let value = decimal::whole(text).filter(|_| self.1 == Betfair || !text.starts_with('"'));
        let value = value.ok_or_else(|| self.expected("a whole number"))?;
        T::try_from(value).map_err(|_| match self.1 {
            Native => Error::custom(format_args!("{text} is too {}", if value < 0 { "small" } else { "large" })),
            Betfair => self.expected(if value < 0 { "a larger number" } else { "a smaller number" }),
        })
    }
}

macro_rules! integers {
    ($($deserialize:ident $visit:ident),*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(self.integer()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for Lenient<'de> {
    type Error = Error;

    integers!(deserialize_u8 visit_u8, deserialize_u16 visit_u16, deserialize_u32 visit_u32, deserialize_u64 visit_u64);
    integers!(deserialize_i8 visit_i8, deserialize_i16 visit_i16, deserialize_i32 visit_i32, deserialize_i64 visit_i64);
    serde::forward_to_deserialize_any! {
        f32 char bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }

    /// In native requests, a number that may also be something else is a time.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match (self.1, self.0.as_bytes()) {
            (Native, [b'-' | b'0'..=b'9', ..]) => self.deserialize_u64(visitor),
            _ => self.strict().deserialize_any(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match spelt(&["true", "1", "false", "0"], self.bare()).filter(|_| self.1 == Betfair) {
            Some(word) => visitor.visit_bool(matches!(word, "true" | "1")),
            None => visitor.visit_bool(self.parse("true or false")?),
        }
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(self.parse("a number")?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match (self.1, self.0.bytes().next()) {
            (Native, _) => visitor.visit_str(&self.text().map_err(|_| self.expected("a Unicode string"))?),
            (Betfair, Some(b'"')) => self.strict().deserialize_str(visitor),
            (Betfair, Some(b'-' | b'0'..=b'9')) => visitor.visit_borrowed_str(self.0),
            (Betfair, _) => Err(self.expected("a string")),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    /// `RawValue` asks for itself through this method.
    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        match self.1 {
            Native => visitor.visit_newtype_struct(self),
            Betfair => self.strict().deserialize_newtype_struct(name, visitor),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.1 {
            _ if self.0.starts_with('[') => visitor.visit_seq(SeqDeserializer::new(self.parts())),
            Betfair => visitor.visit_seq(SeqDeserializer::new(std::iter::once(self))),
            Native => Err(self.expected("an array")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let members: BTreeMap<String, &RawValue> = self.parse("an object")?;
        let members = members.into_iter().map(|(key, value)| (key, Lenient(value.get(), self.1)));
        visitor.visit_map(MapDeserializer::new(members.filter(|(_, value)| !value.is_null())))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let members = match self.0 {
            "[]" if self.1 == Betfair => Vec::new(),
            text if text.starts_with('{') => self.members(name, fields)?,
            _ => return Err(self.expected("an object")),
        };
        visitor.visit_map(MapDeserializer::new(members.into_iter().filter(|(_, value)| !value.is_null())))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let word = match self.1 {
            Native => {
                let given = self.text().unwrap_or_default();
                let word = words.iter().copied().find(|word| word.eq_ignore_ascii_case(&given));
                word.ok_or_else(|| self.expected(&format!("`{}`", words.join("` or `"))))
            }
            Betfair => spelt(words, self.bare()).ok_or_else(|| self.expected(&words.join(" or "))),
        };
        visitor.visit_enum(word?.into_deserializer())
    }
}

impl<'de> IntoDeserializer<'de, Error> for Lenient<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_are_converted_exactly() {
        let read = |text| Lenient(text, Native).integer::<i64>().ok();
        for text in ["350", "350.0", "3.5e2", "3.50E+2", "35000e-2", "0.035e4"] {
            assert_eq!(read(text), Some(350), "{text}");
        }
        for (text, value) in [("-0.0", 0), ("-2.0", -2), ("9007199254740993.0", (1 << 53) + 1)] {
            assert_eq!(read(text), Some(value), "{text}");
        }
        for text in ["3.5", "350.00000000000000000001", "1e-400", "1e2000000000", "true", "null", "\"1\"", "[1]"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
