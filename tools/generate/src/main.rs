//! Prints the files that are generated from the code: one JSON object per line with `path` and `content`.
//! `cargo xtask generate` writes them.

mod reference;

use serde_json::{Value, json};

fn main() {
    let crds = soak_manifests::crds();
    for page in reference::pages(&crds) {
        print_file(&format!("docs/reference/{}", page.name), &page.text.into());
    }
    for crd in crds {
        print_file(&format!("crds/{}.yaml", crd["metadata"]["name"].as_str().unwrap_or_default()), &crd);
    }
    for (part, object) in ["policy", "policybinding"].iter().zip(soak_manifests::admission()) {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        print_file(&format!("crds/{name}-{part}.yaml"), &object);
    }
    for (name, schema) in soak_api::records::schemas().into_iter().chain([kubectl_soak::report::schema()]) {
        print_file(&format!("docs/schemas/{name}"), &schema.into());
    }
}

fn print_file(path: &str, content: &Value) {
    println!("{}", json!({"path": path, "content": content}));
}
