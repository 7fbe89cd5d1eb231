//! Search for bytes in a response, without keeping the response.

use std::{
    cell::Cell,
    io::{self, Write},
};

use memchr::memmem::Finder;

/// Search for a text in data that arrives in parts.
pub(super) struct Search<'a> {
    text: &'a Finder<'static>,
    window: Vec<u8>,
    is_found: &'a Cell<bool>,
}

impl<'a> Search<'a> {
    pub const fn new(text: &'a Finder<'static>, is_found: &'a Cell<bool>) -> Self {
        Self { text, window: Vec::new(), is_found }
    }
}

impl Write for Search<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.window.drain(..self.window.len().saturating_sub(self.text.needle().len()));
        self.window.extend_from_slice(data);
        self.is_found.update(|is_found| is_found || self.text.find(&self.window).is_some());
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
