// uPlot formats numbers in the language of the browser when it loads. Without a locale, Linux reports one that is not valid.
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, "language", { value: "en-US" });
}
