//! Caches of common servers whose limit is too high for a soak to reach. Until then, they grow exactly like a residue.

use super::judge::find_site;
use soak_api::checkpoint::{Residue, RisenSite};

/// Tomcat remembers about 20,000 paths, also those that don't exist.
const CLASSES: [&str; 3] = [
    "org.apache.catalina.webresources.CachedResource",
    "org.apache.catalina.webresources.EmptyResource",
    "org.apache.tomcat.util.buf.StringCache$ByteEntry",
];
/// Strings and maps, which are most of such a cache.
const PARTS: [&str; 4] = [
    "byte[]",
    "java.lang.String",
    "java.util.concurrent.ConcurrentHashMap$Node",
    "java.util.concurrent.ConcurrentHashMap$Node[]",
];

/// Returns whether a known cache explains a residue that has some amount each time: its finding would name the cache, and nothing else has
/// risen most.
pub(super) fn explain(residue: &Residue, amount: f64) -> bool {
    if let Some(class) = &residue.class {
        return CLASSES.contains(&class.as_str());
    }
    let is_part = |site: &RisenSite| CLASSES.iter().chain(&PARTS).any(|class| *class == site.name);
    find_site(residue, amount).is_some_and(|site| CLASSES.contains(&site.name.as_str()))
        && residue.sites.first().is_some_and(is_part)
}
