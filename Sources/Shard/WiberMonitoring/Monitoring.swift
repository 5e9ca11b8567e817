package import WiberFrontend
package import WiberLeafService

/// The monitoring pages, and the system account that serves them on `$SYS` subjects.
package final class Monitoring {
    package let pages: NATSMonitor
    package let jetStream: JetStreamMonitor
    package let system: SystemService

    /// Builds the components, and adds the system account to the frontend.
    package init(_ lower: FrontendDependencies, _ frontend: Frontend, _ leaves: LeafService?) {
        jetStream = JetStreamMonitor(lower)
        pages = NATSMonitor(lower, frontend, leaves)
        system = SystemService(lower, frontend, pages)
        frontend.install(system: system)
    }
}
