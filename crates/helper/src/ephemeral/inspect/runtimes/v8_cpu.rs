//! CPU profiles of V8, which count the samples of each node of a tree of calls.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{
    functions::Functions,
    v8::{CallFrame, is_program},
};
use soak_api::checkpoint::CpuProfile;

/// Time between two samples in microseconds.
pub(super) const SAMPLING_MICROSECONDS: u32 = 2_000;
/// Maximum number of callers that are searched for a function of the program.
const MAX_CALLERS: usize = 256;

#[derive(Deserialize)]
pub(super) struct Stopped {
    profile: Profile,
}

#[derive(Deserialize)]
struct Profile {
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    id: u64,
    call_frame: CallFrame,
    #[serde(default)]
    hit_count: u32,
    #[serde(default)]
    children: Vec<u64>,
}

impl Stopped {
    pub(super) fn into_profile(self) -> CpuProfile {
        let nodes = &self.profile.nodes;
        let callers: BTreeMap<u64, &Node> =
            nodes.iter().flat_map(|node| node.children.iter().map(move |child| (*child, node))).collect();
        let mut functions = Functions::default();
        for node in nodes.iter().filter(|node| node.hit_count > 0 && node.call_frame.frame().function != "(idle)") {
            let stack = std::iter::successors(Some(node), |node| callers.get(&node.id).copied());
            let own = stack.take(MAX_CALLERS).map(|it| it.call_frame.frame()).find(|frame| is_program(&frame.file));
            let seconds = f64::from(node.hit_count) * f64::from(SAMPLING_MICROSECONDS) / 1e6;
            functions.add(own.as_ref().unwrap_or(&node.call_frame.frame()), own.is_none(), seconds);
        }
        functions.into_profile()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn time_of_runtime_belongs_to_its_caller_and_idle_time_to_no_function() {
        let node = |id: u64, name: &str, url: &str, hits: u32, children: &[u64]| json!({"id": id, "callFrame": {"functionName": name, "url": url, "lineNumber": 6}, "hitCount": hits, "children": children});
        let nodes = [
            node(1, "(root)", "", 0, &[2, 3, 5]),
            node(2, "(idle)", "", 900, &[]),
            node(3, "price", "file:///app/shop.js", 100, &[4]),
            node(4, "hash", "node:crypto", 400, &[]),
            node(5, "(garbage collector)", "", 125, &[]),
        ];
        let profile = serde_json::from_value::<Stopped>(json!({"profile": {"nodes": nodes}})).unwrap().into_profile();
        let found: Vec<_> = profile.functions.iter().map(|it| (it.site(), it.seconds, it.is_generic)).collect();
        assert_eq!(found, [("price (shop.js:7)".into(), 1.0, false), ("(garbage collector)".into(), 0.25, true)]);
    }
}
