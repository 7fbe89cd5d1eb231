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
/// Factor by which one of these parts can exceed those classes. In Spring Boot, the largest has 3.5 times their size.
const MAX_PART: f64 = 5.0;

/// Returns whether a known cache explains a residue that has some amount each time: its finding would name the cache, and what has risen
/// most is a part of the cache and fits its size.
pub(super) fn explain(residue: &Residue, amount: f64) -> bool {
    if let Some(class) = &residue.class {
        return CLASSES.contains(&class.as_str());
    }
    let is_cache = |site: &RisenSite| CLASSES.contains(&site.name.as_str());
    let size: f64 = residue.sites.iter().filter(|site| is_cache(site)).map(|site| site.amount).sum();
    let fits =
        |site: &RisenSite| is_cache(site) || PARTS.contains(&site.name.as_str()) && site.amount <= MAX_PART * size;
    find_site(residue, amount).is_some_and(is_cache) && residue.sites.first().is_some_and(fits)
}
