//! Unique strings that mark the writes of one worker.

/// Number of hexadecimal digits of the number of a write.
const DIGITS: usize = 6;

/// Tokens such as `soak3fa9c100002a`. They fit into most names, and survive a change of their case.
#[derive(Clone, Debug)]
pub struct Tokens {
    prefix: String,
}

impl Tokens {
    /// Start of the tokens of all workers.
    const START: &str = "soak";
    /// Length of a token.
    pub const LENGTH: usize = Self::START.len() + 2 * DIGITS;

    /// Returns the tokens of a worker with a random number.
    pub fn new(worker: u32) -> Self {
        Self { prefix: format!("{}{:06x}", Self::START, worker & 0xff_ffff) }
    }

    /// Returns whether a body has a token of any worker.
    pub fn is_in(body: &[u8]) -> bool {
        body.windows(Self::LENGTH).any(|part| {
            part.strip_prefix(Self::START.as_bytes()).is_some_and(|rest| rest.iter().all(u8::is_ascii_hexdigit))
        })
    }

    pub fn get(&self, number: u32) -> String {
        format!("{}{number:06x}", self.prefix)
    }

    /// Returns the numbers of this worker's tokens in a text, in their order and each once.
    pub fn find(&self, text: &str) -> Vec<u32> {
        let text = text.to_ascii_lowercase();
        let ends = text.split(&self.prefix).skip(1);
        let mut numbers: Vec<u32> = ends.filter_map(|end| u32::from_str_radix(end.get(..DIGITS)?, 16).ok()).collect();
        numbers.sort_unstable();
        numbers.dedup();
        numbers
    }
}
