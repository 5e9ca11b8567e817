import Foundation
import Logging
package import WiberConfig
import WiberShardContext

/// Chooses a node's budgets at its start, and `client_memory` again at each reload.
package struct NodeMemory: Sendable {
    /// An empty file in the data directory, which says that the node has run with larger defaults.
    ///
    /// The feature level cannot say so, because it rises without an operator's decision.
    private static let markName = "/upgraded-budgets"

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

    func plan(_ clients: ClientLimits, isUpgraded: Bool = false) -> MemoryPlan {
        MemoryPlan(settings, clients: clients, available: available, isUpgraded: isUpgraded)
    }

    /// Chooses and logs the budgets; `hasOldData` says that the data is below feature level 3.
    func start(
        _ clients: ClientLimits,
        in directory: String,
        hasOldData: Bool,
        allowsIndexFiles: Bool = true,
        _ logger: Logger
    ) -> MemoryPlan {
        let isMarked = Self.isMarked(directory)
        let chosen = plan(clients, isUpgraded: hasOldData || isMarked)
        if !isMarked, chosen.sizes.map(\.bytes) != plan(clients).sizes.map(\.bytes) {
            // A node with a full disk must still start.
            do { try Data().write(to: URL(filePath: directory + Self.markName)) } catch {
                logger.warning(
                    "the default budgets may shrink at the next start",
                    metadata: ["why": "\(error)"]
                )
            }
        }
        var facts: Logger.Metadata = ["from": "\(chosen.total.source.rawValue)"]
        let hasIndexFiles = allowsIndexFiles && !hasOldData
        for (key, bytes) in chosen.effectiveSizes(hasIndexFiles: hasIndexFiles) {
            facts[key] = "\(MemoryPlan.text(bytes))"
        }
        if !hasIndexFiles {
            facts["subject_memory_from_level_3"] = "\(MemoryPlan.text(chosen.limits.subjectCache))"
        }
        logger.info("memory budgets", metadata: facts)
        Self.warn(of: chosen, logger)
        return chosen
    }

    /// The limits on clients of a file that was read again, whose other budgets need a restart.
    func reload(
        _ file: ClusterConfiguration,
        in directory: String,
        _ logger: Logger
    ) -> ClientLimits {
        var reloaded = self
        reloaded.settings.clients = file.memory.clients
        let chosen = reloaded.plan(file.limits, isUpgraded: Self.isMarked(directory))
        Self.warn(of: chosen, logger)
        return chosen.clients
    }

    /// Whether the node with this data directory keeps the defaults from before an upgrade.
    static func isMarked(_ directory: String) -> Bool {
        FileManager.default.fileExists(atPath: directory + markName)
    }

    private static func warn(of plan: MemoryPlan, _ logger: Logger) {
        guard let warning = plan.warning else { return }
        logger.warning("the budgets exceed the memory", metadata: ["what": "\(warning)"])
    }
}
