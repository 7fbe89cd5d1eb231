//! Caches of common servers whose limit is too high for a soak to reach. Until then, they grow exactly like a residue.

use soak_api::checkpoint::Residue;

/// Tomcat remembers about 20,000 paths, also those that don't exist.
const CLASSES: [&str; 3] = [
    "org.apache.catalina.webresources.CachedResource",
    "org.apache.catalina.webresources.EmptyResource",
    "org.apache.tomcat.util.buf.StringCache$ByteEntry",
];
/// Share of a rise of the heap that these classes must have. Their strings and maps are nearly three quarters of a cache.
const MIN_SHARE: f64 = 0.2;

/// Returns whether a known cache explains a residue that has some amount each time.
pub(super) fn explain(residue: &Residue, amount: f64) -> bool {
    if let Some(class) = &residue.class {
        return CLASSES.contains(&class.as_str());
    }
    let sites = residue.sites.iter().filter(|site| CLASSES.contains(&site.name.as_str()));
    sites.map(|site| site.amount).sum::<f64>() >= MIN_SHARE * amount * f64::from(residue.times)
}
