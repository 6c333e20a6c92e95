//! Macros that declare published types, with the names of fields and words in their published spelling.

/// An object in a request. Its `optional` fields have their type's default when they are absent.
macro_rules! params {
    ($(#[$meta:meta])* $name:ident { $($field:ident: $type:ty),* $(,)? }
     $(optional { $($(#[$own:meta])* $optional:ident: $default:ty),* $(,)? })?) => {
        #[derive(Debug, PartialEq, serde::Deserialize)]
        #[serde(rename_all = "camelCase", deny_unknown_fields)]
        $(#[$meta])*
        pub struct $name {
            $(pub $field: $type,)*
            $($($(#[$own])* #[serde(default)] pub $optional: $default,)*)?
        }
    };
}

/// An object in a response. Its `optional` fields are options, and are left out when they are `None`.
macro_rules! object {
    ($(#[$meta:meta])* $name:ident $(<$parameter:ident>)? { $($field:ident: $type:ty),* $(,)? }
     $(optional { $($(#[$own:meta])* $optional:ident: $inner:ty),* $(,)? })?) => {
        #[derive(serde::Serialize)]
        #[serde(rename_all = "camelCase")]
        $(#[$meta])*
        pub struct $name $(<$parameter>)? {
            $(pub $field: $type,)*
            $($($(#[$own])* #[serde(skip_serializing_if = "Option::is_none")] pub $optional: Option<$inner>,)*)?
        }
    };
}

/// An object in a request that its response repeats.
macro_rules! echoed {
    ($(#[$meta:meta])* $name:ident $($fields:tt)*) => {
        object! {
            #[derive(Debug, PartialEq, serde::Deserialize)]
            #[serde(deny_unknown_fields)]
            $(#[$meta])*
            $name $($fields)*
        }
    };
}

/// An enumeration.
macro_rules! words {
    ($(#[$meta:meta])* $name:ident { $($word:ident),* $(,)? }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "SCREAMING_SNAKE_CASE")]
        $(#[$meta])*
        pub enum $name { $($word),* }
    };
}
