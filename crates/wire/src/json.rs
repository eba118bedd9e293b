//! A strict JSON parser that rejects ambiguous input.

use crate::limits::VALUES_MAX;
use crate::shell::clip;
use crate::work;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt::{self, Write};

/// Parses one JSON document, ignoring a leading UTF-8 byte order mark.
///
/// # Errors
///
/// Returns an error with line and column for invalid JSON, a duplicate key (also in maps such as `env`), nesting deeper
/// than 127, or more than [`VALUES_MAX`] values.
pub fn parse(text: &[u8]) -> Result<Value, serde_json::Error> {
    let text = text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text);
    let mut left = VALUES_MAX;
    let mut deserializer = serde_json::Deserializer::from_slice(text);
    let value = Strict { left: &mut left }.deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

/// Returns the paths of the first `max` strings or keys that contain NUL, which Docker and the kernel cannot pass on.
pub(crate) fn find_nuls(fields: &Map<String, Value>, max: usize) -> Vec<String> {
    let mut found = NulFinder { path: String::new(), found: Vec::new(), max };
    found.visit_object(fields);
    found.found
}

/// Reported paths are truncated to this length, because a key can be as long as the document.
const PATH_BYTES_MAX: usize = 256;

/// A search for NUL characters.
struct NulFinder {
    path: String,
    found: Vec<String>,
    max: usize,
}

impl NulFinder {
    fn visit_value(&mut self, value: &Value) {
        let length = self.path.len();
        work::record(1);
        match value {
            Value::String(text) if text.contains('\0') => self.record(),
            Value::Array(items) => {
                for (n, item) in items.iter().enumerate() {
                    if self.found.len() >= self.max {
                        return;
                    }
                    let _ = write!(self.path, "({n})");
                    self.visit_value(item);
                    self.path.truncate(length);
                }
            }
            Value::Object(fields) => self.visit_object(fields),
            _ => {}
        }
    }

    fn visit_object(&mut self, fields: &Map<String, Value>) {
        let length = self.path.len();
        for (name, field) in fields {
            if self.found.len() >= self.max {
                return;
            }
            work::record(name.len());
            self.path.push('/');
            if name.contains('\0') {
                self.path.push_str(&name.replace('\0', "\\u0000"));
                self.record();
            } else {
                self.path.push_str(name);
            }
            self.visit_value(field);
            self.path.truncate(length);
        }
    }

    fn record(&mut self) {
        work::record(1);
        self.found.push(clip(&self.path, PATH_BYTES_MAX));
    }
}

/// Deserializes a value. `left` is the number of values still allowed.
struct Strict<'a> {
    left: &'a mut usize,
}

impl Strict<'_> {
    const fn next(&mut self) -> Strict<'_> {
        Strict { left: &mut *self.left }
    }
}

impl<'de> DeserializeSeed<'de> for Strict<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        work::record(1);
        *self.left =
            self.left.checked_sub(1).ok_or_else(|| D::Error::custom(format_args!("more than {VALUES_MAX} values")))?;
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Strict<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: Error>(self, it: bool) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_i64<E: Error>(self, it: i64) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_u64<E: Error>(self, it: u64) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_f64<E: Error>(self, it: f64) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_str<E: Error>(self, it: &str) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_string<E: Error>(self, it: String) -> Result<Value, E> {
        Ok(it.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut seq: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = seq.next_element_seed(self.next())? {
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            if fields.contains_key(&name) {
                return Err(A::Error::custom(format_args!("duplicate field `{}`", name.escape_debug())));
            }
            work::record(name.len());
            let value = map.next_value_seed(self.next())?;
            fields.insert(name, value);
        }
        Ok(Value::Object(fields))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_invalid_or_ambiguous_json() {
        for text in [
            &b""[..],
            b"{",
            b"{}x",
            b"{} {}",
            b"{/* no */}",
            b"NaN",
            b"[1e999]",
            b"\xef\xbb\xbf",
            b"\xef\xbb\xbf\xef\xbb\xbf{}",
            b"{}\xef\xbb\xbf",
            b"\xff\xfe{\0}\0",
            b"\"\xff\"",
            br#""\ud800""#,
            br#"{"a":1,"a":2}"#,
            br#"{"env":{"A":"1","A":"2"}}"#,
            br#"{"env":{"A":"1","\u0041":"2"}}"#,
            "[".repeat(128).as_bytes(),
            "[".repeat(100_000).as_bytes(),
            "{\"a\":".repeat(100_000).as_bytes(),
        ] {
            let error = parse(text).expect_err(&String::from_utf8_lossy(&text[..text.len().min(40)]));
            assert!(error.to_string().contains(" at line "), "{error}");
        }
        let deep = format!("{}{}", "[".repeat(127), "]".repeat(127));
        assert!(parse(deep.as_bytes()).is_ok());
        let many = |n: usize| format!("[{}0]", "0,".repeat(n - 2));
        assert!(parse(many(VALUES_MAX).as_bytes()).is_ok(), "the array counts as a value");
        let error = parse(many(VALUES_MAX + 1).as_bytes()).unwrap_err().to_string();
        assert!(error.contains("more than 524288 values at line 1"), "{error}");
    }

    #[test]
    fn ignores_byte_order_mark() {
        assert_eq!(parse(b"\xef\xbb\xbf{\"a\":1}").unwrap(), parse(b"{\"a\":1}").unwrap());
    }

    #[test]
    fn reports_paths_of_nul_characters() {
        let value = parse(br#"{"a":["x","\u0000"],"b\u0000":{"c":"\u0000"}}"#).unwrap();
        assert_eq!(find_nuls(value.as_object().unwrap(), 10), ["/a(1)", "/b\\u0000", "/b\\u0000/c"]);
        assert_eq!(find_nuls(value.as_object().unwrap(), 2).len(), 2, "only the first `max` paths");
        let long = parse(format!(r#"{{"{}":["\u0000"]}}"#, "k".repeat(100_000)).as_bytes()).unwrap();
        assert!(find_nuls(long.as_object().unwrap(), 10)[0].len() < 300, "paths are truncated");
    }
}
