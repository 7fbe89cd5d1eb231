//! Stacks in the thread dump of a JVM.

use std::io::{self, BufRead};

use soak_pprof::Frame;

use super::{super::tracker::Snapshot, jvm::is_generic, site_name};

/// Maximum number of frames of a thread that are read.
const MAX_FRAMES: usize = 64;

/// Counts the threads by their innermost function outside of the standard library. Threads without Java code don't count.
pub(super) fn parse(dump: impl BufRead) -> io::Result<Snapshot<'static>> {
    let (mut snapshot, mut frames) = (Snapshot::default(), Vec::new());
    for line in dump.split(b'\n').chain([Ok(Vec::new())]) {
        let line = soak_api::limits::text(line?);
        if let Some(frame) = parse_frame(&line) {
            frames.extend((frames.len() < MAX_FRAMES).then_some(frame));
        } else if line.trim().is_empty()
            && let Some(outermost) = frames.last()
        {
            let own = frames.iter().find(|frame| !is_generic(&frame.function));
            snapshot.add_stack(&site_name(own.unwrap_or(outermost)), own.is_none(), 1.0, &frames);
            frames.clear();
        }
    }
    Ok(snapshot)
}

/// Reads a line such as `at shop.Pool.take(shop@1.2/Pool.java:17)`.
fn parse_frame(line: &str) -> Option<Frame<'static>> {
    let (function, place) = line.trim().strip_prefix("at ")?.strip_suffix(')')?.split_once('(')?;
    let (file, number) = place.rsplit('/').next()?.split_once(':').unwrap_or_default();
    Some(Frame {
        function: function.to_owned().into(),
        file: file.to_owned().into(),
        line: number.parse().unwrap_or(0),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_are_grouped_by_function_of_program() {
        let waiting = "\"worker-1\" #21 prio=5 tid=0x7f nid=0x2d waiting on condition  [0x7f]
   java.lang.Thread.State: WAITING (parking)
\tat jdk.internal.misc.Unsafe.park(java.base@17.0.15/Native Method)
\t- parking to wait for  <0x0f> (a java.util.concurrent.CompletableFuture$Signaller)
\tat shop.Pool.take(Pool.java:17)
\tat java.lang.Thread.run(java.base@17.0.15/Thread.java:840)

";
        let dump = format!("Full thread dump\n\n{waiting}{waiting}\"VM Thread\" os_prio=0 runnable\n");
        assert_eq!(parse(dump.as_bytes()).unwrap().sites(), [("shop.Pool.take (Pool.java:17)", false, 2.0)]);
    }
}
