//! Patterns that select files. The crate `globset` would change their meaning, because its `?` matches a byte instead of a character.

/// Maximum length of a pattern in bytes, after its expressions are replaced.
const MAX_LENGTH: usize = 4_096;

/// Path pattern: `*` and `?` match characters within one directory, `**` matches any number of directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Glob(Vec<String>);

impl std::str::FromStr for Glob {
    type Err = String;

    fn from_str(pattern: &str) -> Result<Self, String> {
        if pattern.len() > MAX_LENGTH {
            return Err(format!("a pattern must have at most {MAX_LENGTH} bytes"));
        }
        let parts: Vec<String> = pattern.split('/').map(str::to_owned).collect();
        if parts.iter().any(|part| matches!(part.as_str(), "" | "." | "..")) {
            return Err(format!(
                "`{pattern}` is not a valid pattern; use a relative path such as *.json or screens/**"
            ));
        }
        Ok(Self(parts))
    }
}

impl Glob {
    /// Returns whether a relative path with slashes matches the pattern.
    pub fn matches(&self, path: &str) -> bool {
        let path: Vec<&str> = path.split('/').collect();
        let pattern: Vec<&str> = self.0.iter().map(String::as_str).collect();
        matches(&pattern, &path, |part| *part == "**", name_matches)
    }
}

fn name_matches(pattern: &&str, name: &&str) -> bool {
    let (pattern, name): (Vec<char>, Vec<char>) = (pattern.chars().collect(), name.chars().collect());
    matches(&pattern, &name, |c| *c == '*', |part, c| *part == '?' || part == c)
}

/// Returns whether items match a pattern in which `is_any` marks wildcards for any number of items. The time is proportional to the product
/// of both lengths, for any pattern.
fn matches<T, U>(
    pattern: &[T],
    items: &[U],
    is_any: impl Fn(&T) -> bool,
    item_matches: impl Fn(&T, &U) -> bool,
) -> bool {
    // reached[n]: the pattern so far matches the first n items.
    let mut reached = vec![false; items.len() + 1];
    reached[0] = true;
    for part in pattern {
        let mut next = vec![false; items.len() + 1];
        if is_any(part) {
            let mut seen = false;
            for (to, from) in next.iter_mut().zip(&reached) {
                seen |= *from;
                *to = seen;
            }
        } else {
            for (at, item) in items.iter().enumerate() {
                next[at + 1] = reached[at] && item_matches(part, item);
            }
        }
        reached = next;
    }
    reached[items.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn star_matches_within_directory_and_double_star_across() {
        for (pattern, path, expected) in [
            ("*.json", "a.json", true),
            ("*.json", "b/a.json", false),
            ("**/*.json", "a.json", true),
            ("**/*.json", "c/b/a.json", true),
            ("screens/**", "screens/a/b.png", true),
            ("screens/**", "screens", true),
            ("screens/**", "screen/a", false),
            ("s?reens/*.p*g", "screens/a.jpeg.png", true),
            ("s?reens/*", "sreens/a", false),
            ("**", "any/thing", true),
            ("*", ".hidden", true),
            ("ä?", "äö", true),
        ] {
            assert_eq!(pattern.parse::<Glob>().unwrap().matches(path), expected, "{pattern} {path}");
        }
    }

    #[test]
    fn pattern_stays_in_directory_and_matches_in_bounded_time() {
        for pattern in ["", "/etc/passwd", "../x", "a//b", "a/./b", "a/"] {
            assert!(pattern.parse::<Glob>().is_err(), "{pattern}");
        }
        let pattern: Glob = "*a".repeat(120).parse().unwrap();
        assert!(!pattern.matches(&"a".repeat(255).replace("aaa", "aab")), "matching ends");
    }
}
