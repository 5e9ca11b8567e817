import Logging
import WiberLog

extension Logger {
    /// Logs the outcome of opening the data directory.
    func report(_ recovery: Recovery) {
        info(
            "data recovered",
            metadata: [
                "groups": "\(recovery.groups.count)", "new": "\(recovery.isNew)",
                "replayed_entries": "\(recovery.replayedEntries)",
                "rewritten_bytes": "\(recovery.rewrittenBytes)",
            ]
        )
        if recovery.isContinuedInPlace {
            warning("no disk space for a new WAL file; continuing in the existing files")
        }
        if let torn = recovery.tornTail {
            info("incomplete last batch discarded", metadata: ["what": "\(torn)"])
        }
        for repair in recovery.repairs {
            warning("damaged or outdated data found", metadata: ["what": "\(repair)"])
        }
    }
}
