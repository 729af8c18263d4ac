//! Writer of block-style YAML from a sequence of keys and values.

use super::MalformedJson;
use super::scalar::{quoted, value};

/// YAML parsers look this far for the colon after a key; longer keys need a `?` before them.
const MAX_SIMPLE_KEY: usize = 1000;

/// An open list or object.
#[derive(Debug)]
struct Level {
    list: bool,
    /// Column of its dashes or keys.
    column: usize,
    is_empty: bool,
    /// The first entry continues the current line: after a dash, or at the start of the text.
    is_inline: bool,
    /// A key is written and its value is not.
    has_key: bool,
}

#[derive(Debug, Default)]
pub(super) struct Writer {
    out: Vec<u8>,
    levels: Vec<Level>,
}

impl Writer {
    /// The text since the last call.
    pub(super) fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.out)
    }

    pub(super) fn is_complete(&self) -> bool {
        self.levels.is_empty()
    }

    pub(super) fn open(&mut self, list: bool) -> Result<(), MalformedJson> {
        let (column, is_inline) = match self.levels.last() {
            None => (0, true),
            Some(level) if level.list => (level.column + 2, true),
            // As usual in Kubernetes, the dashes of a list are below the first letter of its key.
            Some(level) => (if list { level.column } else { level.column + 2 }, false),
        };
        self.begin_value()?;
        self.levels.push(Level { list, column, is_empty: true, is_inline, has_key: false });
        Ok(())
    }

    pub(super) fn close(&mut self) -> Result<(), MalformedJson> {
        let level = self.levels.pop().filter(|level| !level.has_key).ok_or(MalformedJson)?;
        if level.is_empty {
            let empty: &[u8] = if level.list { b"[]" } else { b"{}" };
            self.end_value(empty);
        }
        Ok(())
    }

    /// A string: a key or a value.
    pub(super) fn text(&mut self, text: &str) -> Result<(), MalformedJson> {
        if self.levels.last().is_some_and(|level| !level.list && !level.has_key) {
            self.key(text);
            return Ok(());
        }
        self.begin_value()?;
        let column = self.levels.last().map_or(0, |level| level.column + 2);
        self.end_value(value(text, column).as_bytes());
        Ok(())
    }

    /// A number, a boolean or null.
    pub(super) fn bare(&mut self, json: &[u8]) -> Result<(), MalformedJson> {
        self.begin_value()?;
        self.end_value(json);
        Ok(())
    }

    fn key(&mut self, key: &str) {
        self.begin_entry();
        let text = if key.contains('\n') { quoted(key) } else { value(key, 0) };
        if text.len() > MAX_SIMPLE_KEY {
            self.out.extend_from_slice(b"? ");
            self.out.extend_from_slice(text.as_bytes());
            self.break_line();
        } else {
            self.out.extend_from_slice(text.as_bytes());
        }
        self.out.push(b':');
        if let Some(level) = self.levels.last_mut() {
            level.has_key = true;
        }
    }

    /// Writes the dash before an element of a list. A value of an object has its key already.
    fn begin_value(&mut self) -> Result<(), MalformedJson> {
        let Some(level) = self.levels.last_mut() else { return Ok(()) };
        if level.list {
            self.begin_entry();
            self.out.extend_from_slice(b"- ");
            return Ok(());
        }
        if std::mem::take(&mut level.has_key) { Ok(()) } else { Err(MalformedJson) }
    }

    /// Writes a value that ends on this line, or a block that brings its own lines.
    fn end_value(&mut self, text: &[u8]) {
        if self.levels.last().is_some_and(|level| !level.list) {
            self.out.push(b' ');
        }
        self.out.extend_from_slice(text);
        self.out.push(b'\n');
    }

    /// Moves to the column of the next key or dash.
    fn begin_entry(&mut self) {
        let Some(level) = self.levels.last_mut() else { return };
        let is_first = std::mem::take(&mut level.is_empty);
        if is_first && level.is_inline {
            return;
        }
        if is_first {
            self.break_line();
        } else {
            self.indent();
        }
    }

    fn break_line(&mut self) {
        self.out.push(b'\n');
        self.indent();
    }

    fn indent(&mut self) {
        let column = self.levels.last().map_or(0, |level| level.column);
        self.out.resize(self.out.len() + column, b' ');
    }
}
