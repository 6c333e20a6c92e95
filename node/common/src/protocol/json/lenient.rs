//! A second reader for request bodies that `serde_json` rejects. It accepts other spellings of the same value and
//! describes errors in JSON's terms:
//!
//! - `null` in a known field is the same as omitting the field.
//! - `350.0` and `3.5e2` are the integer 350. The digits are converted exactly, never through a float.
//! - The words of an enumeration are case-insensitive.
//!
//! Each level is parsed when the target type asks for it, so the type bounds the recursion.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{
        Error as _, IntoDeserializer, MapAccess, Visitor,
        value::{MapDeserializer, SeqDeserializer},
    },
};
use serde_json::{Error, value::RawValue};

/// A deserializer over one syntactically valid JSON value.
#[derive(Clone, Copy)]
pub struct Lenient<'a>(pub &'a RawValue);

impl<'a> Lenient<'a> {
    fn is_null(self) -> bool {
        self.0.get() == "null"
    }

    fn parse<T: Deserialize<'a>>(self, expected: &str) -> Result<T, Error> {
        T::deserialize(self.0).map_err(|_| self.mismatch(expected))
    }

    fn mismatch(self, expected: &str) -> Error {
        let text = self.0.get();
        let (kind, shown) = match text.bytes().next() {
            Some(b'{') => ("an object", ""),
            Some(b'[') => ("an array", ""),
            Some(b'"') => ("the string ", text),
            _ => ("", text),
        };
        Error::custom(format_args!("expected {expected}, not {kind}{shown}"))
    }

    fn integer<T: TryFrom<i128>>(self) -> Result<T, Error> {
        let text = self.0.get();
        // Serialisers write `25.0`. A person who writes `25.00` probably means 2500 minor units.
        if text.ends_with(".00") {
            return Err(self.mismatch("a whole number without decimal places"));
        }
        let value = whole_number(text).ok_or_else(|| self.mismatch("a whole number"))?;
        let direction = if value < 0 { "small" } else { "large" };
        T::try_from(value).map_err(|_| Error::custom(format_args!("{text} is too {direction}")))
    }
}

/// Reads a word of an enumeration from a query or a command line.
pub fn word<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, Error> {
    T::deserialize(Lenient(&serde_json::value::to_raw_value(text.trim())?))
}

/// The value of a JSON number without a fractional part, saturating.
fn whole_number(text: &str) -> Option<i128> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let significant = digits.trim_end_matches('0');
    let append = |value: i128, digit: char| Some(value.saturating_mul(10).saturating_add(digit.to_digit(10)?.into()));
    let value = significant.chars().try_fold(0, append)?;
    if value == 0 {
        return Some(0);
    }
    let zeros = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64 - significant.len() as i64;
    Some(sign * value.saturating_mul(10_i128.saturating_pow(zeros.try_into().ok()?)))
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

    /// Requests use this only for times, which are strings or unsigned integers.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.get().starts_with('"') { self.deserialize_str(visitor) } else { self.deserialize_u64(visitor) }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.parse("true or false")?)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(self.parse("a number")?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(self.parse("a Unicode string")?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let items: Vec<&RawValue> = self.parse("an array")?;
        visitor.visit_seq(SeqDeserializer::new(items.into_iter().map(Lenient)))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let members: BTreeMap<String, &RawValue> = self.parse("an object")?;
        let members = members.into_iter().map(|(key, value)| (key, Lenient(value)));
        visitor.visit_map(MapDeserializer::new(members.filter(|(_, value)| !value.is_null())))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if !self.0.get().starts_with('{') {
            return Err(self.mismatch("an object"));
        }
        let members = self.0.deserialize_map(Members(fields))?;
        visitor.visit_map(MapDeserializer::new(members.into_iter().filter(|(_, value)| !value.is_null())))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let given = String::deserialize(self.0).unwrap_or_default();
        match words.iter().find(|word| word.eq_ignore_ascii_case(&given)) {
            Some(word) => visitor.visit_enum((*word).into_deserializer()),
            None => Err(self.mismatch(&format!("`{}`", words.join("` or `")))),
        }
    }
}

impl<'de> IntoDeserializer<'de, Error> for Lenient<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Collects the members of an object with these fields. An unknown or repeated field is an error even if it is `null`.
struct Members(&'static [&'static str]);

impl<'de> Visitor<'de> for Members {
    type Value = Vec<(&'static str, Lenient<'de>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Self::Value::new();
        while let Some(key) = map.next_key::<String>()? {
            let known = self.0.iter().copied().find(|field| *field == key);
            let field = known.ok_or_else(|| A::Error::unknown_field(&key, self.0))?;
            if members.iter().any(|(seen, _)| *seen == field) {
                return Err(A::Error::duplicate_field(field));
            }
            members.push((field, Lenient(map.next_value()?)));
        }
        Ok(members)
    }
}

#[cfg(test)]
mod tests {
    use super::whole_number;

    #[test]
    fn whole_numbers_are_converted_exactly() {
        for text in ["350", "350.0", "3.5e2", "3.50E+2", "35000e-2", "0.035e4"] {
            assert_eq!(whole_number(text), Some(350), "{text}");
        }
        for (text, value) in
            [("-0.0", 0), ("-2.0", -2), ("9007199254740993.0", (1 << 53) + 1), ("1e2000000000", i128::MAX)]
        {
            assert_eq!(whole_number(text), Some(value), "{text}");
        }
        for text in ["3.5", "350.00000000000000000001", "1e-400", "true", "null", "\"1\"", "[1]"] {
            assert_eq!(whole_number(text), None, "{text}");
        }
    }
}
