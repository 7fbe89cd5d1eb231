//! Guards that a test can disable to prove that the fault campaign detects their absence. Only builds with the feature `test-switches`,
//! which the operator's tests enable, contain the switches and the wrong code behind them.

/// Returns whether `SOAK_TEST_DISABLED_GUARDS` names this guard.
#[cfg(feature = "test-switches")]
pub fn is_disabled(guard: &str) -> bool {
    static DISABLED: std::sync::LazyLock<String> =
        std::sync::LazyLock::new(|| std::env::var("SOAK_TEST_DISABLED_GUARDS").unwrap_or_default());
    DISABLED.split(',').any(|it| it == guard)
}

/// Returns `false`, because no guard of the product can be disabled.
#[cfg(not(feature = "test-switches"))]
pub const fn is_disabled(_guard: &str) -> bool {
    false
}
