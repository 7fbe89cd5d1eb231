//! Prints the files that are generated from the code: one JSON object per line with `path` and `content`. A CRD also has
//! `current`, its form without the stubs for old names.
//! `cargo xtask generate` writes them.

mod permissions;
mod reference;

use serde_json::{Value, json};

fn main() {
    let current = soak_api::crds();
    print_file("crates/api/src/schemas.json", &soak_api::schemas::file(&current).into());
    for page in reference::pages(&current) {
        print_file(&format!("docs/reference/{}", page.name), &page.text.into());
    }
    for (crd, current) in soak_manifests::crds().iter().zip(&current) {
        let path = format!("crds/{}.yaml", crd["metadata"]["name"].as_str().unwrap_or_default());
        println!("{}", json!({"path": path, "content": crd, "current": current}));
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
