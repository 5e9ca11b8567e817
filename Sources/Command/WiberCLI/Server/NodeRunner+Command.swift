import Foundation
import WiberConfig
import WiberConsole
import WiberManagementAPI
import WiberNIO
import WiberServer

extension NodeRunner {
    /// Adds the web console, and the settings of `cluster` that the shard does not get.
    mutating func complete(from cluster: ClusterConfiguration) throws {
        archive = cluster.archive?.location
        isVerbose = cluster.isVerbose
        limits = cluster.limits
        memory = NodeMemory(
            cluster.memory,
            available: try .read(from: ProcessInfo.processInfo.environment)
        )
        var threads = cluster.ioThreads
        if threads == nil {
            threads = try IOThreadSetting.read(from: ProcessInfo.processInfo.environment)
        }
        listeners.ioThreads = threads ?? IOThreadCount.automatic
        remotes = cluster.remotes
        healthFile = ProcessInfo.processInfo.environment["WIBER_HEALTH_FILE"]
        manager = ServiceManager(environment: ProcessInfo.processInfo.environment)
        file = cluster
        console = { [access = cluster.http.console] router, isMonitoringOnly in
            ConsoleRoutes(mode: .node, access: access, isMonitoringOnly: isMonitoringOnly)
                .add(to: router)
        }
    }
}
