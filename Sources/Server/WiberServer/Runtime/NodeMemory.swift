import Logging
package import WiberConfig
import WiberShardContext

/// Chooses a node's budgets at its start, and `client_memory` again at each reload.
package struct NodeMemory: Sendable {
    private var settings: MemorySettings
    private let available: AvailableMemory

    /// Combines a configuration with the memory that the node has.
    package init(
        _ settings: MemorySettings = MemorySettings(),
        available: AvailableMemory = .detected
    ) {
        self.settings = settings
        self.available = available
    }

    func plan(_ clients: ClientLimits) -> MemoryPlan {
        MemoryPlan(settings, clients: clients, available: available)
    }

    /// Chooses and logs the budgets.
    func start(_ clients: ClientLimits, _ logger: Logger) -> MemoryPlan {
        let chosen = plan(clients)
        var facts: Logger.Metadata = ["from": "\(chosen.total.source.rawValue)"]
        for (key, bytes) in chosen.sizes { facts[key] = "\(MemoryPlan.text(bytes))" }
        logger.info("memory budgets", metadata: facts)
        Self.warn(of: chosen, logger)
        return chosen
    }

    /// The limits on clients of a file that was read again, whose other budgets need a restart.
    func reload(_ file: ClusterConfiguration, _ logger: Logger) -> ClientLimits {
        var reloaded = self
        reloaded.settings.clients = file.memory.clients
        let chosen = reloaded.plan(file.limits)
        Self.warn(of: chosen, logger)
        return chosen.clients
    }

    private static func warn(of plan: MemoryPlan, _ logger: Logger) {
        guard let warning = plan.warning else { return }
        logger.warning("the budgets exceed the memory", metadata: ["what": "\(warning)"])
    }
}
