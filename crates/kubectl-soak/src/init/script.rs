//! The team's script for k6 or Locust, with the files next to it that it uses.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use soak_generator::{Script, Tool};

/// Maximum size of all files. `kubectl apply` copies them into an annotation.
const MAX_BYTES: usize = 200_000;

/// Reads a script, and each file in its directory that it or another of these files names.
pub(super) fn read(tool: Tool, path: &Path) -> Result<Script, String> {
    let directory = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut unused: Vec<PathBuf> = entries.map(|entry| entry.path()).filter(|path| path.is_file()).collect();
    let (mut files, mut pending) = (BTreeMap::new(), vec![path.to_owned()]);
    while let Some(file) = pending.pop() {
        let invalid = |problem: &str| format!("--{tool}: {}: {problem}", file.display());
        let text = fs::read_to_string(&file).map_err(|error| invalid(&error.to_string()))?;
        if !name(&file).chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
            return Err(invalid("the name must have only letters, digits, `-`, `_` and `.`"));
        }
        pending.extend(unused.extract_if(.., |other| mentions(&text, name(other))));
        files.insert(name(&file).to_owned(), text);
        if files.values().map(String::len).sum::<usize>() > MAX_BYTES {
            return Err(invalid("the files must have at most 200,000 bytes; put them into an image instead"));
        }
    }
    Ok(Script { tool, main: name(path).into(), files, config_map: None })
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Returns whether source code has the name of a file in quotes, or imports it as a module of Python.
fn mentions(text: &str, file: &str) -> bool {
    let is_quoted = |quote| ["", "./"].iter().any(|prefix| text.contains(&format!("{quote}{prefix}{file}{quote}")));
    let imports = |module: &str| {
        let mut lines = text.lines().map(|line| line.split([' ', '\t', ',']).filter(|word| !word.is_empty()));
        lines.any(|mut words| matches!(words.next(), Some("import" | "from")) && words.any(|word| word == module))
    };
    // Hidden files such as `.env` have passwords, which must not become a ConfigMap.
    !file.starts_with('.')
        && (['"', '\'', '`'].into_iter().any(is_quoted) || file.strip_suffix(".py").is_some_and(imports))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_has_only_files_that_it_uses() {
        let directory = std::env::temp_dir().join(format!("soak-init-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        let k6 = [
            ("main.js", "import {a} from './lib.js'; // '.env'"),
            ("lib.js", "open(\"users.csv\")"),
            ("users.csv", "no"),
        ];
        let locust = [("locustfile.py", "from tasks import a"), ("tasks.py", "")];
        for (name, text) in k6.into_iter().chain(locust).chain([(".env", "a"), ("other.js", "")]) {
            fs::write(directory.join(name), text).unwrap();
        }
        for (tool, files) in [(Tool::K6, &k6[..]), (Tool::Locust, &locust)] {
            let expected: BTreeMap<_, _> =
                files.iter().map(|(name, text)| (name.to_string(), text.to_string())).collect();
            assert_eq!(read(tool, &directory.join(files[0].0)).unwrap().files, expected);
        }
        assert!(read(Tool::K6, &directory.join("missing.js")).unwrap_err().starts_with("--k6: "));
        fs::remove_dir_all(directory).unwrap();
    }
}
