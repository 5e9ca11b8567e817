import Logging
import WiberShardContext

/// A deployment's own instructions, which the node logs when they apply.
///
/// The node's messages name `wiber` commands and directories. Under an orchestrator, the operator
/// needs other commands for the same steps.
package struct Advice: Sendable {
    /// Phrases of the refusals with the variable for each, of which the first match applies.
    private static let situations = [
        ("has lost its majority", "WIBER_ADVICE_LOST_MAJORITY"),
        ("registered with a different data directory", "WIBER_ADVICE_LOST_DISK"),
        ("removed from the cluster", "WIBER_ADVICE_REMOVED"),
        ("replaced by `wiber data recover`", "WIBER_ADVICE_REMOVED"),
    ]

    private let texts: [String: String]

    /// Takes the instructions from the variables whose names start with `WIBER_ADVICE_`.
    package init(environment: [String: String] = [:]) {
        texts = environment.filter { $0.key.hasPrefix("WIBER_ADVICE_") }
    }

    /// Logs the instructions for a node that belongs to no cluster yet.
    func logForEmptyNode(_ logger: Logger) {
        if let text = texts["WIBER_ADVICE_EMPTY"] { logger.info("advice: \(text)") }
    }

    /// Logs the instructions for an event, if it is another node's refusal of this one.
    func log(after event: TraceEvent, _ logger: Logger) {
        guard !texts.isEmpty, "\(event.message)" == "handshake rejected by peer" else { return }
        for (key, value) in event.metadata where key == "why" { log(after: value, logger) }
    }

    /// Logs the instructions for the reason why this node cannot take part in its cluster.
    func log(after reason: String, _ logger: Logger) {
        guard let situation = Self.situations.first(where: { reason.contains($0.0) }),
            let text = texts[situation.1]
        else { return }
        logger.warning("advice: \(text)")
    }
}
